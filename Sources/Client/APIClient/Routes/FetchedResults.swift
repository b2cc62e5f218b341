import ControlAPI
package import Model
import NIOHTTP1

/// Tells the cluster which of a task's results are fully downloaded, so that nodes need not keep
/// them.
///
/// If a report fails, nodes merely keep the results longer, so the failure is neither retried nor
/// shown.
package struct FetchedResults: Sendable {
    private let task: String
    private let connection: Connection
    private var trees: [BlobDigest] = []
    private var chunks: [Int] = []
    private var lastReport = ContinuousClock.now
    /// The background `Task` that sends the latest report of fetched results, once all earlier
    /// reports are sent; downloads don't wait for it.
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

    /// Queues a downloaded result to be reported to the node as fetched; `chunk` is its chunk or
    /// rank number.
    package mutating func add(_ tree: BlobDigest, chunk: Int?) {
        trees.append(tree)
        if let chunk { chunks.append(chunk) }
    }

    /// Tells the node in the background which results were downloaded, if `isSynced` confirms that
    /// they are on the local disk.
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
