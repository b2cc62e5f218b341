import ControlAPI
package import Model
import NIOHTTP1

/// Reports to the cluster which of a task's results are fully downloaded, so it need not keep them.
///
/// A failed report only keeps them longer, so it is neither retried nor shown.
package struct FetchedResults: Sendable {
    /// The task's whole ID.
    package let task: String
    private let connection: Connection
    private var trees: [BlobDigest] = []
    private var chunks: [Int] = []
    private var lastReport = ContinuousClock.now
    /// The latest report, which completes after the earlier ones; downloads don't wait for it.
    private var sending: Task<Void, Never>?

    /// How long the results of an array's chunks are batched before a report.
    private static let interval: Duration = .seconds(1)
    private static let answerWait: Duration = .seconds(5)

    /// Begins with nothing to report.
    package init(of task: String, _ connection: Connection) {
        (self.task, self.connection) = (task, connection)
    }

    /// Reports one tree at once.
    package static func report(_ tree: BlobDigest, of task: String, _ connection: Connection) async
    {
        var results = FetchedResults(of: task, connection)
        results.trees = [tree]
        await results.report()
    }

    /// Adds the outputs of a chunk or a rank to the next batched report.
    package mutating func add(_ tree: BlobDigest, chunk: Int) {
        trees.append(tree)
        chunks.append(chunk)
        if trees.count == FetchedRequest.countMax || .now - lastReport >= Self.interval { send() }
    }

    /// Sends the pending results, and waits for all reports.
    package mutating func report() async {
        send()
        await sending?.value
    }

    private mutating func send() {
        guard !trees.isEmpty else { return }
        let request = FetchedRequest(trees: trees.map(\.description), chunks: chunks)
        (trees, chunks) = ([], [])
        sending = Task { [sending, connection, task] in
            _ = try? await connection.ask(
                .POST, "\(APIPaths.task(task))/fetched", request, timeout: Self.answerWait)
            await sending?.value
        }
        lastReport = .now
    }
}
