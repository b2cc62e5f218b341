import Gossip
import Model

/// Remembers what this node's troubles depend on, and decides when peers hear of a change.
///
/// Each announcement is gossiped to every node and written to every disk. So a new trouble is announced
/// at the next housekeeping, but its end only some time after the last announcement.
struct TroubleWatch: Sendable {
    /// How long a node may be without a lease while the lock works, as it is after each start.
    static let leaseGrace: Duration = .seconds(10)
    /// How long a failed creation or a refused duplicate counts as recent: two of the longest pauses.
    static let recentSpan: Duration = .seconds(120)
    /// The least time between an announcement and one that takes a trouble back.
    static let holdTime: Duration = .seconds(5)

    private var leaselessSince: Instant?
    /// When a container last could not be created, unless one was created since.
    private var creationFailed: Instant?
    private var duplicateSeen: Instant?
    private var lastAnnouncement: Instant?

    // MARK: Events

    /// Follows whether containers can be created.
    mutating func note(_ event: Scheduler.Event, at now: Instant) {
        if case .creationFailed = event { creationFailed = now }
        if case .containerCreated = event { creationFailed = nil }
    }

    /// Another daemon with this node's key was told to stop.
    mutating func duplicateRefused(at now: Instant) { duplicateSeen = now }

    /// Takes the present state; `lacksLease` says that the node has none although the lock works.
    mutating func update(isDiskFull: Bool, lacksLease: Bool, at now: Instant) {
        leaselessSince = lacksLease ? leaselessSince ?? now : nil
        // No container can be created on a full disk, which says nothing about the runtime.
        if isDiskFull { creationFailed = nil }
    }

    /// Updates the metadata that this node advertises, if that is due.
    mutating func announce(
        _ troubles: [NodeTrouble], missingFiles: [String], in advertised: NodeMetadata,
        at now: Instant
    ) -> [Action] {
        guard let told = advertised.report else { return [] }
        let isHeld = lastAnnouncement.map { now - $0 < TroubleWatch.holdTime } ?? false
        var metadata = advertised
        metadata.report?.troubles = troubles.reduce(isHeld ? told.troubles : 0) { $0 | $1.bit }
        let kept = isHeld ? told.missingFiles : []
        let files = kept + missingFiles.map(NodeAbilities.key).filter { !kept.contains($0) }
        metadata.report?.missingFiles = Array(files.prefix(NodeReport.missingFilesMax))
        while metadata.report?.missingFiles.isEmpty == false, !metadata.isWithinBounds {
            metadata.report?.missingFiles.removeLast()
        }
        metadata.report?.missingFiles.sort()
        guard metadata.report != told else { return [] }
        lastAnnouncement = now
        return [.gossip(.updateMetadata(metadata))]
    }

    // MARK: Queries

    func isLeaseOverdue(at now: Instant) -> Bool {
        leaselessSince.map { now - $0 >= TroubleWatch.leaseGrace } ?? false
    }

    /// What the last attempt to create a container says about the runtime.
    func runtime(at now: Instant) -> NodeTrouble? {
        creationFailed.map {
            now - $0 < TroubleWatch.recentSpan ? .runtimeFailing : .runtimeUnproven
        }
    }

    func hasSeenDuplicate(at now: Instant) -> Bool {
        duplicateSeen.map { now - $0 < TroubleWatch.recentSpan } ?? false
    }
}
