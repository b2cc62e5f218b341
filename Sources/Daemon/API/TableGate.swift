import Cluster
import ControlAPI
import Model
import Synchronization

/// Holds requests back until a node that has just joined or started has its peers' tasks.
final class TableGate: Sendable {
    private let driver: NodeDriver
    private let isOpen = Atomic(false)

    /// How long one request waits; it is then refused, and may be sent again.
    private static let waitMax: Duration = .seconds(20)
    private static let lookInterval: Duration = .milliseconds(20)
    /// The routes for running the node and the cluster, which never wait.
    private static let openPaths = [
        APIPaths.nodes, APIPaths.clusterHealth, APIPaths.health, APIPaths.metrics, APIPaths.access,
        APIPaths.description, APIPaths.tokens, APIPaths.apiTokens, APIPaths.leave,
        APIPaths.lockRecovery, APIPaths.keyRotation,
    ]

    init(_ driver: NodeDriver) { self.driver = driver }

    /// Returns once a route may be answered.
    ///
    /// - Throws: `Refusal` after `waitMax`, and `CancellationError` unless the node runs.
    func admit(_ route: APIRoute) async throws {
        guard !isOpen.load(ordering: .relaxed),
            !Self.openPaths.contains(where: route.path.hasPrefix)
        else { return }
        let end = NodeDriver.now + Self.waitMax
        while try await driver.read({ $0.isTableIncomplete(at: NodeDriver.now) }) {
            guard NodeDriver.now < end else {
                throw Refusal(
                    .unavailable,
                    "this node has just started, and is still fetching the cluster's tasks; try "
                        + "again, or use another node")
            }
            try await Task.sleep(for: Self.lookInterval)
        }
        isOpen.store(true, ordering: .relaxed)
    }
}
