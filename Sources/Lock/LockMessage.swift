import Model
import Raft

/// A message of the lock protocol.
indirect enum LockMessage: Hashable, Sendable {
    /// A Raft message between voters and learners.
    case raft(RaftMessage)
    /// To the leader: apply a client's operations.
    case request(LockRequest)
    /// From the leader: the results of a request, with retry delays. Empty `results` postpone the
    /// request.
    case reply(boot: BootID, sequence: UInt64, results: [LockResult], retryAfter: [Duration])
    /// The sender is not the leader; names the leader, if it knows one.
    case redirect(leader: NodeID?)
    /// To the leader: renew a lease; the reply echoes `number` and may be delayed by `patience`.
    /// Also carries the sender's key-ring fingerprint and commit watermark index.
    case renew(
        SessionID, number: UInt64, ringChanges: UInt64 = 0, watermark: UInt64 = 0,
        patience: Duration = .zero)
    /// From the leader: the lease lasts this long from when the renewal was sent. The voters are
    /// included so that non-voters know whom to contact.
    case renewed(SessionID, number: UInt64, leaseLength: Duration, voters: [NodeID])
    /// From the leader: this session is not alive, or about to be expired.
    case renewalRefused(SessionID, number: UInt64)
    /// To the leader: the sender is leaving and must be replaced as a voter.
    case leaving
    /// From the leader: the receiver is no longer a voter, and may leave.
    case departed
    /// A voter's signed statement that the log is committed at least up to an index.
    case watermark(CommitWatermark)
    /// From a node that has just started: requests the receiver's commit watermark and log end.
    case askWatermark
    /// A voter's last log position, committed or not.
    case logEnd(RaftLogEnd)
    /// Asks for the receiver's consent to force a new quorum; carries a nonce and the sender's last
    /// log position.
    case wouldRecover(UInt64, logEnd: RaftLogEnd)
    /// Answers a recovery poll with an objection, or `nil` for consent.
    case mayRecover(UInt64, LockRecoveryObjection?)
    /// From the leader: shorten this session's lease to `length`, and acknowledge that.
    case limitLease(SessionID, length: Duration, nonce: UInt64)
    /// To the leader: the sender has shortened its lease as requested, both on disk and in its
    /// guard.
    case leaseLimited(SessionID, nonce: UInt64)
    /// From the leader: the time until the recovery from a forced quorum ends, and until each
    /// unreachable holder's lease expires.
    case countdowns(LockCountdowns.Announcement)
    /// From the leader: these nodes are absent.
    case absences([Absences.Count])
    /// From the leader: no lease of an earlier generation is valid any more.
    case recovered
    /// From the leader: multiply steal delays by this factor, for one lease length.
    case stealFactor(Int)
    /// Wraps a message of any generation after the first; never nested.
    case ofGeneration(UInt32, LockMessage)
}

extension LockMessage {
    /// Whether the message shows that its sender knows a leader or wants to force a new quorum.
    var showsLock: Bool {
        switch self {
        case .raft(let message):
            switch message.content {
            case .append, .snapshot: true
            default: false
            }
        case .redirect(let leader): leader != nil
        case .wouldRecover: true
        default: false
        }
    }
}

extension LockMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .raft(let message):
            writer.byte(1)
            message.encode(into: &writer)
        case .request(let request):
            writer.byte(2)
            request.encode(into: &writer)
        case .reply(let boot, let sequence, let results, let retryAfter):
            writer.byte(3)
            boot.encode(into: &writer)
            writer.varint(sequence)
            writer.list(results) { $1.encode(into: &$0) }
            writer.list(retryAfter) { $0.varint(UInt64(clamping: $1.nanoseconds)) }
        case .redirect(let leader):
            writer.byte(4)
            writer.optional(leader) { $1.encode(into: &$0) }
        case .renew(let session, let number, let ringChanges, let watermark, let patience):
            writer.byte(5)
            session.encode(into: &writer)
            writer.varint(number)
            writer.renewalExtras(ringChanges: ringChanges, watermark: watermark, patience: patience)
        case .renewed(let session, let number, let leaseLength, let voters):
            writer.byte(6)
            session.encode(into: &writer)
            writer.varint(number)
            writer.varint(UInt64(clamping: leaseLength.nanoseconds))
            writer.list(voters) { $1.encode(into: &$0) }
        case .renewalRefused(let session, let number):
            writer.byte(7)
            session.encode(into: &writer)
            writer.varint(number)
        case .leaving: writer.byte(8)
        case .departed: writer.byte(9)
        case .watermark(let watermark):
            writer.byte(11)
            watermark.encode(into: &writer)
        case .askWatermark:
            writer.byte(12)
            for _ in 0..<LockMessage.questionPaddingBytes { writer.byte(0) }
        case .logEnd(let end):
            writer.byte(13)
            writer.logEnd(end)
        case .wouldRecover(let number, let end):
            writer.byte(14)
            writer.varint(number)
            writer.logEnd(end)
        case .mayRecover(let number, let objection):
            writer.byte(15)
            writer.varint(number)
            writer.byte(objection?.rawValue ?? 0)
        case .limitLease(let session, let length, let nonce):
            writer.session(session, nonce: nonce, kind: 16)
            writer.varint(UInt64(clamping: length.nanoseconds))
        case .leaseLimited(let session, let nonce): writer.session(session, nonce: nonce, kind: 17)
        case .countdowns(let announcement):
            writer.byte(18)
            writer.countdowns(announcement)
        case .absences(let counts):
            writer.byte(19)
            writer.absences(counts)
        case .recovered: writer.byte(20)
        case .stealFactor(let factor): for byte in [21, factor] { writer.byte(UInt8(byte)) }
        case .ofGeneration(let generation, let message):
            writer.byte(LockMessage.generationKind)
            writer.varint(UInt64(generation))
            message.encode(into: &writer)
        }
    }

    private static let generationKind: UInt8 = 10

    init(from reader: inout ByteReader) throws(CodecError) {
        let kind = try reader.byte()
        guard kind == LockMessage.generationKind else {
            self = try LockMessage.content(of: kind, from: &reader)
            return
        }
        let generation = try reader.varint32()
        guard generation > 1 else { throw .notCanonical }
        let inner = try LockMessage.content(of: try reader.byte(), from: &reader)
        self = .ofGeneration(generation, inner)
    }

    private static func content(
        of kind: UInt8, from reader: inout ByteReader
    ) throws(CodecError) -> LockMessage {
        switch kind {
        case 1: return .raft(try RaftMessage(from: &reader))
        case 2: return .request(try LockRequest(from: &reader))
        case 3:
            let boot = try BootID(from: &reader)
            let sequence = try reader.varint()
            let results = try reader.list(max: LockConfiguration.operationsMax) {
                (reader) throws(CodecError) in try LockResult(from: &reader)
            }
            let retryAfter = try reader.list(max: LockConfiguration.operationsMax) {
                (reader) throws(CodecError) in try reader.duration()
            }
            guard retryAfter.count == results.count else { throw .malformed }
            return .reply(boot: boot, sequence: sequence, results: results, retryAfter: retryAfter)
        case 4:
            return .redirect(
                leader: try reader.optional { (reader) throws(CodecError) in
                    try NodeID(from: &reader)
                })
        case 5: return try renewal(from: &reader)
        case 6:
            let session = try SessionID(from: &reader)
            let number = try reader.varint()
            let length = try reader.leaseLength()
            return .renewed(
                session, number: number, leaseLength: length, voters: try reader.voters())
        case 7:
            let session = try SessionID(from: &reader)
            return .renewalRefused(session, number: try reader.varint())
        case 8: return .leaving
        case 9: return .departed
        case 11: return .watermark(try CommitWatermark(from: &reader))
        case 12:
            for _ in 0..<questionPaddingBytes where try reader.byte() != 0 { throw .notCanonical }
            return .askWatermark
        case 13: return .logEnd(try reader.logEnd())
        case 14:
            let number = try reader.varint()
            return .wouldRecover(number, logEnd: try reader.logEnd())
        case 15:
            let number = try reader.varint()
            let kind = try reader.byte()
            let objection = LockRecoveryObjection(rawValue: kind)
            guard objection != nil || kind == 0 else { throw .malformed }
            return .mayRecover(number, objection)
        case 16:
            let (session, nonce) = (try SessionID(from: &reader), try reader.fixed64())
            return .limitLease(session, length: try reader.leaseLength(), nonce: nonce)
        case 17: return .leaseLimited(try SessionID(from: &reader), nonce: try reader.fixed64())
        case 18: return .countdowns(try reader.countdowns())
        case 19: return .absences(try reader.absences())
        case 20: return .recovered
        case 21:
            let factor = Int(try reader.byte())
            guard factor.nonzeroBitCount == 1, factor <= StealPace.factorMax else {
                throw .outOfBounds
            }
            return .stealFactor(factor)
        default: throw .malformed
        }
    }

    /// The size of the padding in `askWatermark`, the first message that a restarted daemon sends.
    ///
    /// A peer must challenge a new process before accepting it, and sends a challenge only in reply
    /// to a packet at least as large as the challenge.
    private static let questionPaddingBytes = 16

    private static func renewal(
        from reader: inout ByteReader
    ) throws(CodecError) -> LockMessage {
        let session = try SessionID(from: &reader)
        let number = try reader.varint()
        guard reader.remaining > 0 else { return .renew(session, number: number) }
        let ringChanges = try reader.fixed64()
        guard reader.remaining > 0 else {
            // Reject a zero fingerprint: the canonical encoding omits it.
            guard ringChanges != 0 else { throw .notCanonical }
            return .renew(session, number: number, ringChanges: ringChanges)
        }
        let watermark = try reader.varint()
        let patience = try reader.leaseLength()
        guard watermark != 0 || patience > .zero else { throw .notCanonical }
        return .renew(
            session, number: number, ringChanges: ringChanges, watermark: watermark,
            patience: patience)
    }
}

extension ByteWriter {
    fileprivate mutating func logEnd(_ end: RaftLogEnd) {
        varint(end.term)
        varint(end.index)
    }

    /// Writes a renewal's optional fields, omitting trailing zeros for earlier versions.
    fileprivate mutating func renewalExtras(
        ringChanges: UInt64, watermark: UInt64, patience: Duration
    ) {
        let isPatient = watermark != 0 || patience > .zero
        if ringChanges != 0 || isPatient { fixed64(ringChanges) }
        guard isPatient else { return }
        varint(watermark)
        varint(UInt64(clamping: patience.nanoseconds))
    }

    fileprivate mutating func session(_ session: SessionID, nonce: UInt64, kind: UInt8) {
        byte(kind)
        session.encode(into: &self)
        fixed64(nonce)
    }

    fileprivate mutating func absences(_ counts: [Absences.Count]) {
        list(counts) { writer, count in
            count.node.encode(into: &writer)
            writer.varint(UInt64(clamping: count.length.nanoseconds))
        }
    }

    fileprivate mutating func countdowns(_ announcement: LockCountdowns.Announcement) {
        optional(announcement.recoveryLeft) { $0.varint(UInt64(clamping: $1.nanoseconds)) }
        list(announcement.leases) { writer, lease in
            lease.node.encode(into: &writer)
            writer.varint(UInt64(clamping: lease.left.nanoseconds))
        }
    }
}

extension ByteReader {
    fileprivate mutating func logEnd() throws(CodecError) -> RaftLogEnd {
        let term = try varint()
        return RaftLogEnd(term: term, index: try varint())
    }

    fileprivate mutating func countdowns() throws(CodecError) -> LockCountdowns.Announcement {
        let recoveryLeft = try optional { (reader) throws(CodecError) in try reader.leaseLength() }
        let leases = try list(max: LockCountdowns.leasesMax) { (reader) throws(CodecError) in
            LockCountdowns.Announcement.Lease(
                node: try NodeID(from: &reader), left: try reader.leaseLength())
        }
        return LockCountdowns.Announcement(recoveryLeft: recoveryLeft, leases: leases)
    }

    fileprivate mutating func absences() throws(CodecError) -> [Absences.Count] {
        try list(max: Absences.countMax) { (reader) throws(CodecError) in
            let (node, length) = (try NodeID(from: &reader), try reader.duration())
            guard length <= Absences.lengthMax else { throw .outOfBounds }
            return Absences.Count(node: node, length: length)
        }
    }

    fileprivate mutating func voters() throws(CodecError) -> [NodeID] {
        try list(max: RaftMembers.countMax) { (reader) throws(CodecError) in
            try NodeID(from: &reader)
        }
    }
}
