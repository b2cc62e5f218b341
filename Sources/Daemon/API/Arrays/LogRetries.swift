import Cluster
import Model

/// Retries the failed log reads of one API reply for a limited time.
///
/// After an outage, a node may learn that a chunk has ended before it can reach the nodes that
/// store the chunk's log.
struct LogRetries {
    private var end: Instant?
    private var count = 0

    /// The retry limit for log reads while all nodes are up; it is low, since failures are then
    /// brief.
    private static let settledCountMax = 4
    private static let pause: Duration = .milliseconds(250)

    mutating func excerpt(of attempt: FencingToken?, from start: LogStart, _ source: LogSource)
        async throws -> LogChunk
    {
        while true {
            do {
                return try await source.excerpt(of: attempt, from: start).chunk
            } catch let refusal as Refusal where [.notFound, .unavailable].contains(refusal.code) {
                let isAnyAway = try await source.driver.read {
                    $0.nodes(at: NodeDriver.now).contains {
                        $0.state == .suspect || $0.state == .dead
                    }
                }
                let due = end ?? NodeDriver.now + LogSource.returnTimeMax
                (end, count) = (due, count + (isAnyAway ? 0 : 1))
                guard NodeDriver.now < due, count <= Self.settledCountMax else {
                    guard isAnyAway, refusal.code == .notFound else { throw refusal }
                    throw Refusal(
                        .notFound,
                        "\(refusal.message), or is on a node that is down; see: client nodes")
                }
                try await Task.sleep(for: Self.pause)
            }
        }
    }
}
