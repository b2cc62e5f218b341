import Messaging
import Model

/// Tracks image imports and pulls that wait for a second node to store the image and its name.
///
/// Each wait polls the peers that should keep the image. Peers keep no state about a wait, so a
/// lost message or a restarted peer costs only one polling interval.
struct ImageCopyWaits: Sendable {
    /// Identifies one wait in the messages about it.
    typealias ID = Serial<ImageCopyWaits>

    private struct Wait: Sendable {
        let request: RequestID
        let row: ImageCatalog.Row
        let image: ImageDigest
        /// The hard deadline of the wait for image copies; a peer's progress does not extend it.
        let end: Instant
        var lastProgress: Instant
        var fetchedBytes: [NodeID: UInt64] = [:]
        var nextPoll: Instant
        var interval = ImageCopyWaits.intervalMin
    }

    private var waits: [ID: Wait] = [:]

    /// How many requests may wait for image copies at a time; further ones are answered at once.
    static let waitsMax = 256
    /// How many peers are asked to copy one image.
    static let peersMax = 2
    /// The timeout while no peer makes progress.
    static let stallMax: Duration = .seconds(10)
    /// The longest wait for an image's second copy, even while a peer makes progress.
    static let timeMax: Duration = .seconds(600)
    private static let intervalMin: Duration = .milliseconds(20)
    private static let intervalMax: Duration = .milliseconds(500)

    /// When `poll` is next due.
    var nextDeadline: Instant? { waits.values.map(\.nextPoll).min() }

    /// Starts a wait, whose first poll is due at once.
    mutating func add(
        _ id: ID, for request: RequestID, _ row: ImageCatalog.Row, at now: Instant,
        emit: (ImageEffect) -> Void
    ) {
        guard let image = row.entry.digest, waits.count < ImageCopyWaits.waitsMax else {
            return emit(.copied(request, copies: 1))
        }
        waits[id] = Wait(
            request: request, row: row, image: image, end: now + ImageCopyWaits.timeMax,
            lastProgress: now, nextPoll: now)
    }

    /// Polls the peers that copy images, and ends the waits that timed out or have no peer left.
    mutating func poll(_ peers: [NodeID], at now: Instant, emit: (ImageEffect) -> Void) {
        for id in waits.keys.sorted() {
            guard var wait = waits[id], wait.nextPoll <= now else { continue }
            guard !peers.isEmpty, now < wait.end, now < wait.lastProgress + ImageCopyWaits.stallMax
            else {
                waits[id] = nil
                emit(.copied(wait.request, copies: 1))
                continue
            }
            let asked = Rendezvous.ranked(peers, for: wait.image).prefix(ImageCopyWaits.peersMax)
            for peer in asked { emit(.send(ImageMessage.copy(id, wait.row).encoded, to: peer)) }
            wait.nextPoll = now + wait.interval
            wait.interval = min(wait.interval * 2, ImageCopyWaits.intervalMax)
            waits[id] = wait
        }
    }

    /// Handles a peer's reply, and ignores it if the wait has ended.
    mutating func answered(
        _ id: ID, by peer: NodeID, isDone: Bool, fetchedBytes: UInt64, at now: Instant,
        emit: (ImageEffect) -> Void
    ) {
        guard let wait = waits[id] else { return }
        if isDone {
            waits[id] = nil
            emit(.copied(wait.request, copies: 2))
        } else if fetchedBytes > wait.fetchedBytes[peer, default: 0] {
            waits[id]?.fetchedBytes[peer] = fetchedBytes
            waits[id]?.lastProgress = now
        }
    }
}
