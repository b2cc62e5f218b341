/// One rank of a task that runs on several nodes, as the API shows it.
package struct RankView: Codable, Hashable, Sendable {
    /// Its number, from 0.
    package var rank: Int
    /// `waiting`, `claimed`, `ready`, `running`, `complete`, `failed`, `stopped` or `lost`.
    package var state: RunState
    /// The name of its node, once it has one.
    package var node: String?
    /// Its program's exit code; rank 0 has that of the whole attempt.
    package var exitCode: Int32?
    /// When its program started.
    package var started: String?
    /// When it ended.
    package var ended: String?
    /// Why it ended so, when there is more to say.
    package var reason = ""
    /// What it has used up, once it has ended.
    package var usage: UsageView?
    /// What it has left in the blob store; absent from lists.
    package var outputs: OutputsView?

    enum CodingKeys: String, CodingKey {
        case rank, state, node, started, ended, reason, usage, outputs
        case exitCode = "exit_code"
    }

    /// Makes a view.
    package init(rank: Int, state: RunState, node: String? = nil) {
        self.rank = rank
        self.state = state
        self.node = node
    }
}
