import APIClient
import Console
import ControlAPI
import FileTrees
import Model
import NIOHTTP1
import Synchronization
import Workspace

/// Reads a result file of a sweep's members for the dashboard, as `client compare --read` does.
///
/// The client does this and not the node, so that no daemon parses what a task has written.
final class SweepNumbers: Sendable {
    /// The reply to the page.
    struct Reply: Encodable {
        struct Row: Encodable {
            let index: UInt32?
            /// The text of each column, in full and rounded; empty where the member has none.
            let exact, shown: [String]
        }

        let columns: [String]
        let rows: [Row]
        /// For which members the file could not be read, and which columns are left out.
        let notices: [String]
    }

    /// The largest sweep that is read, which is as many members as the page sorts.
    static let memberCountMax = RowView.listedMax
    /// How many of a file's numbers the page gets.
    static let columnCountMax = 50
    /// How many sweeps are read at once; each reading takes a thread.
    static let readingCountMax = 4

    private let readingCount = Atomic(0)

    func read(_ file: String, of array: String, from node: Connection) async
        -> Result<Reply, DashboardGate.Refusal>
    {
        defer { readingCount.subtract(1, ordering: .relaxed) }
        guard readingCount.add(1, ordering: .relaxed).newValue <= Self.readingCountMax else {
            let text = "too many sweeps are being read; the page keeps trying"
            return .failure(.init(status: .serviceUnavailable, code: "overloaded", message: text))
        }
        do {
            return .success(try await Self.reply(file, of: try await node.task(array), node))
        } catch let error as Unreachable {
            return .failure(.init(status: .badGateway, code: "unreachable", message: error.message))
        } catch let error as ServerError {
            let status = HTTPResponseStatus(statusCode: error.status)
            return .failure(.init(status: status, code: error.code.name, message: error.message))
        } catch {
            let text = ClientFailure(error).message
            return .failure(.init(status: .badRequest, code: "invalid", message: text))
        }
    }

    private static func reply(_ file: String, of task: TaskView, _ node: Connection) async throws
        -> Reply
    {
        let path = try TreePath(TaskCopy.place(of: file)).description
        // Of the arrays in a chain of retries that are still kept, the oldest is the largest.
        for id in (task.array?.retryOf ?? []) + [task.id] {
            guard let count = try await node.task(ifKept: id)?.array?.members else { continue }
            guard count > memberCountMax else { break }
            throw ClientFailure(
                "the page reads the files of at most \(memberCountMax) members; run: client "
                    + "compare \(task.id) --read \(Shell.quoted(file))")
        }
        let rows = try await Comparison.rows(of: task, node) { _ in [path] }
        let comparison = Comparison(rows, files: [file])
        let all = comparison.resultColumns
        let columns = all.prefix(columnCountMax)
        let cut =
            "these are the first \(columns.count) of \(all.count) numbers; client compare shows all"
        return Reply(
            columns: columns.map(\.key),
            rows: rows.map { row in
                let cells = columns.map { $0.cell(row) }
                return Reply.Row(
                    index: row.view.index, exact: cells.map(\.exact), shown: cells.map(\.shown))
            },
            notices: comparison.notices + (all.count > columns.count ? [cut] : []))
    }
}
