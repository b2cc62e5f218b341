import Model
import Raft

/// The leader's lease service and voter manager, and the timers of its periodic work.
///
/// All of it is discarded when the leader steps down.
struct Leadership: Sendable {
    /// How often the leader checks sessions and voters; also the minimum time between two signed
    /// commit watermarks.
    private static let upkeepInterval: Duration = .milliseconds(250)

    var leases: LeaseService
    var voters: VoterManager
    /// When the periodic work is due.
    private(set) var upkeepDue: Instant
    /// When the next commit watermark may be signed.
    private var watermarkDue: Instant
    /// When the generation was last announced to all members.
    private var announcedAt: Instant

    init(identity: LockIdentity, configuration: LockConfiguration, since: Instant) {
        leases = LeaseService(identity: identity, configuration: configuration, since: since)
        voters = VoterManager(id: identity.node, configuration: configuration, since: since)
        upkeepDue = since
        watermarkDue = since
        announcedAt = since
    }

    mutating func scheduleUpkeep(after now: Instant) { upkeepDue = now + Self.upkeepInterval }

    /// Asks for a new commit watermark to be signed, if the log is committed beyond the watermark
    /// `known`.
    mutating func signWatermark(
        of log: ReplicatedLog, above known: CommitWatermark?, at now: Instant,
        emit: (LockEffect) -> Void
    ) {
        let mark = FencingToken(generation: log.generation, index: log.engine.commitIndex)
        guard mark > known?.mark ?? .zero, watermarkDue <= now else { return }
        watermarkDue = now + Self.upkeepInterval
        emit(.signWatermark(mark))
    }

    mutating func didAnnounceGeneration(at now: Instant) { announcedAt = now }

    /// Whether the leader should announce its generation again.
    ///
    /// It does so once per lease length, so that members of other generations find out even if
    /// messages are lost.
    func isAnnouncementDue(leaseLength: Duration, at now: Instant) -> Bool {
        now - announcedAt >= leaseLength
    }
}
