package import ControlAPI
package import Model
import NIOHTTP1

extension Connection {
    /// The caller's identity on the node, and what the node offers.
    package func access() async throws -> AccessView { try await call(.GET, APIPaths.access) }

    /// The member list; with `withStores`, the node also queries each member's store usage.
    package func nodes(
        withStores: Bool = false, withGPUs: Bool = false, timeout: Duration = answerWait
    ) async throws
        -> [NodeView]
    {
        try await call(
            .GET,
            APIPaths.nodes
                + (withGPUs ? "?gpus=true&stores=\(withStores)" : withStores ? "?stores=true" : ""),
            timeout: timeout)
    }

    /// The cluster's health; `withResults` also counts the copies of unfetched results.
    package func health(withResults: Bool = false) async throws -> HealthView {
        let route = APIPaths.clusterHealth + (withResults ? "?results=true" : "")
        return try await call(.GET, route)
    }

    /// Health findings on results that are lost or have one copy; empty if the query fails.
    package func endangeredResults() async -> [HealthFindingView] {
        (try? await health(withResults: true))?.findings.filter { $0.tasks != nil } ?? []
    }

    /// Declares a dead node permanently lost.
    package func forget(node: String) async throws {
        try await ask(.POST, path(of: node, "forget"))
    }

    /// Accepts that a node has fewer GPUs than before.
    package func accept(node: String) async throws {
        try await ask(.POST, path(of: node, "accept"))
    }

    /// Evicts a node and, with `cascade`, the nodes that it admitted.
    package func evict(node: String, cascade: Bool) async throws -> EvictionView {
        try await call(.POST, path(of: node, "evict"), EvictRequest(cascade: cascade))
    }

    /// Begins or changes a node's drain.
    package func drain(node: String, _ request: DrainRequest) async throws -> DrainStatusView {
        try await call(.POST, path(of: node, "drain"), request)
    }

    /// A drain's progress; retries while the node restarts.
    package func drainStatus(of node: String) async throws -> DrainStatusView {
        try await Outage.outlast { try await call(.GET, path(of: node, "drain")) }
    }

    /// Undoes a drain.
    package func resume(node: String) async throws -> DrainStatusView {
        try await call(.POST, path(of: node, "resume"))
    }

    /// The submitters' limits, and what counts against them.
    package func limits() async throws -> LimitsView {
        try await call(.GET, APIPaths.limits)
    }

    /// Sets or removes limits.
    package func change(_ request: LimitRequest) async throws -> LimitsView {
        try await call(.POST, APIPaths.limitChange, request)
    }

    /// The resource usage of one submitter, or of each, in a period.
    package func usage(since: WallTime?, until: WallTime?, of name: String?) async throws
        -> UsageReport
    {
        let period = [("since", since), ("until", until)].map { ($0, $1.map(Quantities.text)) }
        let path = Self.path(APIPaths.usage, period + [("submitter", name)])
        return try await call(.GET, path, timeout: .seconds(120))
    }

    private func path(of node: String, _ verb: String) throws -> String {
        guard !node.isEmpty else { throw InvalidInput("nodes \(verb): specify a node name or ID") }
        return "\(APIPaths.nodes)/\(Self.escaped(node))/\(verb)"
    }
}
