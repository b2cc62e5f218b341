package import Model

/// A message between nodes, carried as the payload of a verified membership packet.
package enum PeerMessage {
    /// An encoded message for the receiver's task table.
    case table(ArraySlice<UInt8>)
    /// An encoded message of the lock protocol.
    case lock(ArraySlice<UInt8>)
    /// Reads one of the receiver's logs, waiting for output if there is none yet.
    case logQuery(LogQuery)
    /// A log query's result; `nil` if there is no such log.
    case logAnswer(LogReadID, LogChunk?)
    /// Asks the receiver to store a copy of this tail of a log.
    case logCopy(ContainerID, LogChunk)
    /// Acknowledges that a copy of the container's log is stored up to this cursor.
    case logKept(ContainerID, LogCursor)
    /// Reads the receiver's copy of a log, if any; answered by `logAnswer`.
    case copyQuery(LogReadID, ContainerID, LogStart)
    /// Requests a container's resource usage.
    case usageQuery(MeasureID, ContainerID)
    /// A container's resource usage; `nil` if there is no such container.
    case usageAnswer(MeasureID, UsageSample?)
    /// A `UseMessage`.
    case nodeUse(ArraySlice<UInt8>)
    /// Sends a command to a container's exec or attach session `number`.
    case execQuery(ExecQueryID, ContainerID, number: UInt64, ExecSessionCommand)
    /// The result of an `execQuery`.
    case execAnswer(ExecQueryID, ExecSessionReply)
    /// Sends a signal to a container.
    case signal(MeasureID, ContainerID, Int32)
    /// Whether the signalled container existed.
    case signalAnswer(MeasureID, Bool)
    /// The lock expired the node's session, so its claims up to this token are void.
    case gone(NodeID, FencingToken)
    /// An operator declared the node gone permanently, which frees its claims, including waiting
    /// claims, whose fencing tokens are at most the given token.
    case forgotten(NodeID, FencingToken)
    /// A message about images.
    case image(ArraySlice<UInt8>)
    /// A `BlobMessage`.
    case blobs(ArraySlice<UInt8>)
    /// A `CancelMessage`.
    case cancel(ArraySlice<UInt8>)
    /// A `ClockMessage`.
    case clock(ArraySlice<UInt8>)
    /// A `DrainMessage`.
    case drain(ArraySlice<UInt8>)
    /// A `LimitMessage`.
    case limits(ArraySlice<UInt8>)
    /// A `DataMessage`.
    case data(ArraySlice<UInt8>)
    /// A message that replicates where submitters' notifications go.
    case destinations(ArraySlice<UInt8>)
    /// A `UsageMessage`.
    case usageTotals(ArraySlice<UInt8>)
    /// A node admin accepts that the receiver has fewer GPUs than it had.
    case acceptGPUs

    /// A request to read another node's log.
    package struct LogQuery {
        /// The asker's number for the query.
        package var read: LogReadID
        /// The container whose log is read.
        package var container: ContainerID
        /// The position in the log at which to start reading.
        package var start: LogStart
        /// How long to wait for output when there is none yet.
        package var waitAtMost: Duration

        package init(read: LogReadID, container: ContainerID, start: LogStart, waitAtMost: Duration)
        {
            (self.read, self.container, self.start) = (read, container, start)
            self.waitAtMost = waitAtMost
        }
    }

    private enum Kind: UInt8 {
        case table = 1
        case lock = 2
        case logQuery = 3
        case logAnswer = 4
        case gone = 6
        case logCopy = 7
        case logKept = 8
        case copyQuery = 9
        case usageQuery = 20
        case usageAnswer = 21
        // Kind 5 is retired: it was a signal without a reply.
        case signal = 22
        case signalAnswer = 23
        case forgotten = 24
        case nodeUse = 28
        case execQuery = 30
        case execAnswer = 31
        case image = 40
        case blobs = 41
        case cancel = 42
        case clock = 45
        case drain = 57
        case limits = 78
        case data = 79
        case destinations = 80
        case usageTotals = 81
        case acceptGPUs = 82
    }

    /// The longest time for which a peer's log query may wait for new output.
    package static let waitMax: Duration = .seconds(30)

    /// Three payloads of an unknown message kind, which simulate a newer release: one at the top
    /// level, one inside a table message, and one inside a lock message.
    package static func fromFutureVersion(_ fields: [UInt8]) -> [[UInt8]] {
        let content = [250] + fields
        return [content, wrap(.table, content), wrap(.lock, content)]
    }

    private static func wrap(_ kind: Kind, _ bytes: some Collection<UInt8>) -> [UInt8] {
        var writer = ByteWriter(reservingBytes: bytes.count + 1)
        writer.byte(kind.rawValue)
        writer.raw(bytes)
        return writer.bytes
    }

    /// The message in its wire encoding.
    package var encoded: [UInt8] {
        var writer = ByteWriter()
        switch self {
        case .table(let bytes): return PeerMessage.wrap(.table, bytes)
        case .lock(let bytes): return PeerMessage.wrap(.lock, bytes)
        case .image(let bytes): return PeerMessage.wrap(.image, bytes)
        case .blobs(let bytes): return PeerMessage.wrap(.blobs, bytes)
        case .cancel(let bytes): return PeerMessage.wrap(.cancel, bytes)
        case .clock(let bytes): return PeerMessage.wrap(.clock, bytes)
        case .drain(let bytes): return PeerMessage.wrap(.drain, bytes)
        case .limits(let bytes): return PeerMessage.wrap(.limits, bytes)
        case .data(let bytes): return PeerMessage.wrap(.data, bytes)
        case .destinations(let bytes): return PeerMessage.wrap(.destinations, bytes)
        case .usageTotals(let bytes): return PeerMessage.wrap(.usageTotals, bytes)
        case .acceptGPUs: writer.byte(Kind.acceptGPUs.rawValue)
        case .logQuery(let query):
            writer.byte(Kind.logQuery.rawValue)
            writer.varint(query.read.value)
            query.container.encode(into: &writer)
            query.start.encode(into: &writer)
            writer.varint(UInt64(clamping: query.waitAtMost.nanoseconds))
        case .logAnswer(let read, let chunk):
            writer.byte(Kind.logAnswer.rawValue)
            writer.varint(read.value)
            writer.bool(chunk != nil)
            chunk?.encode(into: &writer)
        case .logCopy(let container, let chunk):
            writer.byte(Kind.logCopy.rawValue)
            container.encode(into: &writer)
            chunk.encode(into: &writer)
        case .logKept(let container, let cursor):
            writer.byte(Kind.logKept.rawValue)
            container.encode(into: &writer)
            cursor.encode(into: &writer)
        case .copyQuery(let read, let container, let start):
            writer.byte(Kind.copyQuery.rawValue)
            writer.varint(read.value)
            container.encode(into: &writer)
            start.encode(into: &writer)
        case .nodeUse(let bytes): return PeerMessage.wrap(.nodeUse, bytes)
        case .usageQuery(let id, let container):
            writer.byte(Kind.usageQuery.rawValue)
            writer.varint(id.value)
            container.encode(into: &writer)
        case .usageAnswer(let id, let sample):
            writer.byte(Kind.usageAnswer.rawValue)
            writer.varint(id.value)
            writer.bool(sample != nil)
            sample?.encode(into: &writer)
        case .execQuery(let id, let container, let number, let command):
            writer.byte(Kind.execQuery.rawValue)
            writer.varint(id.value)
            container.encode(into: &writer)
            writer.varint(number)
            command.encode(into: &writer)
        case .execAnswer(let id, let answer):
            writer.byte(Kind.execAnswer.rawValue)
            writer.varint(id.value)
            answer.encode(into: &writer)
        case .signal(let id, let container, let signal):
            writer.byte(Kind.signal.rawValue)
            writer.varint(id.value)
            container.encode(into: &writer)
            writer.signed(Int64(signal))
        case .signalAnswer(let id, let isHeard):
            writer.byte(Kind.signalAnswer.rawValue)
            writer.varint(id.value)
            writer.bool(isHeard)
        case .forgotten(let node, let token):
            writer.byte(Kind.forgotten.rawValue)
            node.encode(into: &writer)
            token.encode(into: &writer)
        case .gone(let node, let token):
            writer.byte(Kind.gone.rawValue)
            node.encode(into: &writer)
            token.encode(into: &writer)
        }
        return writer.bytes
    }

    /// Decodes a payload; throws if it is malformed.
    package init(decoding payload: [UInt8]) throws(CodecError) {
        var reader = ByteReader(payload)
        guard let kind = Kind(rawValue: try reader.byte()) else { throw .malformed }
        switch kind {
        case .table: self = .table(reader.rest())
        case .lock: self = .lock(reader.rest())
        case .image: self = .image(reader.rest())
        case .blobs: self = .blobs(reader.rest())
        case .cancel: self = .cancel(reader.rest())
        case .clock: self = .clock(reader.rest())
        case .drain: self = .drain(reader.rest())
        case .limits: self = .limits(reader.rest())
        case .data: self = .data(reader.rest())
        case .destinations: self = .destinations(reader.rest())
        case .usageTotals: self = .usageTotals(reader.rest())
        case .acceptGPUs: self = .acceptGPUs
        case .logQuery:
            let read = LogReadID(try reader.varint())
            let container = try ContainerID(from: &reader)
            let start = try LogStart(from: &reader)
            let wait = try reader.varint(max: UInt64(PeerMessage.waitMax.nanoseconds))
            self = .logQuery(
                LogQuery(
                    read: read, container: container, start: start,
                    waitAtMost: .nanoseconds(Int64(wait))))
        case .logAnswer:
            let read = LogReadID(try reader.varint())
            self = .logAnswer(read, try reader.bool() ? try LogChunk(from: &reader) : nil)
        case .logCopy:
            let container = try ContainerID(from: &reader)
            self = .logCopy(container, try LogChunk(from: &reader))
        case .logKept:
            let container = try ContainerID(from: &reader)
            self = .logKept(container, try LogCursor(from: &reader))
        case .copyQuery:
            let read = LogReadID(try reader.varint())
            let container = try ContainerID(from: &reader)
            self = .copyQuery(read, container, try LogStart(from: &reader))
        case .nodeUse: self = .nodeUse(reader.rest())
        case .usageQuery:
            let id = MeasureID(try reader.varint())
            self = .usageQuery(id, try ContainerID(from: &reader))
        case .usageAnswer:
            let id = MeasureID(try reader.varint())
            self = .usageAnswer(id, try reader.bool() ? try UsageSample(from: &reader) : nil)
        case .execQuery:
            let id = ExecQueryID(try reader.varint())
            let container = try ContainerID(from: &reader)
            let number = try reader.varint()
            self = .execQuery(id, container, number: number, try ExecSessionCommand(from: &reader))
        case .execAnswer:
            let id = ExecQueryID(try reader.varint())
            self = .execAnswer(id, try ExecSessionReply(from: &reader))
        case .signal:
            let id = MeasureID(try reader.varint())
            let container = try ContainerID(from: &reader)
            let signal = try reader.signed()
            guard (1...64).contains(signal) else { throw .outOfBounds }
            self = .signal(id, container, Int32(signal))
        case .signalAnswer:
            let id = MeasureID(try reader.varint())
            self = .signalAnswer(id, try reader.bool())
        case .forgotten, .gone:
            let (node, token) = (try NodeID(from: &reader), try FencingToken(from: &reader))
            self = kind == .gone ? .gone(node, token) : .forgotten(node, token)
        }
        try reader.end()
    }
}
