import ControlAPI
package import Model
import NIOHTTP1

/// Reports a task's fully downloaded results to the cluster, which then need not keep them.
///
/// A failed report only makes nodes keep the results longer, so it is neither retried nor shown.
package struct FetchedResults: Sendable {
    private let task: String
    private let connection: Connection
    private var trees: [BlobDigest] = []
    private var chunks: [Int] = []
    private var lastReport = ContinuousClock.now
    /// The task that sends the latest report, after all earlier ones; downloads don't wait for it.
    private var sending: Task<Void, Never>?

    /// How long an array's downloaded results are batched before they are reported.
    private static let interval: Duration = .seconds(1)
    private static let answerWait: Duration = .seconds(5)

    /// Starts tracking a task's downloads; `task` must be the full ID, not a prefix.
    package init(of task: String, _ connection: Connection) {
        (self.task, self.connection) = (task, connection)
    }

    /// Whether nothing waits to be reported.
    package var isEmpty: Bool { trees.isEmpty }

    /// Whether it is time to call `send`.
    package var isDue: Bool {
        trees.count == FetchedRequest.countMax || .now - lastReport >= Self.interval
    }

    /// Notes a result for the next report, with the number of its chunk or rank.
    package mutating func add(_ tree: BlobDigest, chunk: Int?) {
        trees.append(tree)
        if let chunk { chunks.append(chunk) }
    }

    /// Reports downloaded results in the background, if `isSynced` confirms they are on disk.
    package mutating func send(after isSynced: @escaping @Sendable () async -> Bool) {
        let request = FetchedRequest(trees: trees.map(\.description), chunks: chunks)
        (trees, chunks, lastReport) = ([], [], .now)
        sending = Task { [sending, connection, task] in
            await sending?.value
            guard await isSynced() else { return }
            _ = try? await connection.ask(
                .POST, "\(APIPaths.task(task))/fetched", request, timeout: Self.answerWait)
        }
    }

    /// Waits until all reports of fetched results have been sent, or have failed.
    package func wait() async { await sending?.value }
}
