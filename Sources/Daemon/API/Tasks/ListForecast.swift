import Cluster
import ControlAPI
import Model

/// Gives the waiting tasks of a list their latest starts.
///
/// Each forecast plays the queue up to its task's turn, so only each submitter's next tasks get one,
/// and those that wait for a start time.
struct ListForecast: Sendable {
    private let driver: NodeDriver
    private let scanner: TableScanner
    private let next: Set<TaskID>

    /// How many of a submitter's listed tasks count as next.
    private static let nextCountMax = 256

    /// Reads the list once, to find each submitter's next tasks.
    init(
        _ search: TaskSearch, from start: TaskListing.Cursor, _ driver: NodeDriver,
        _ scanner: TableScanner
    ) async throws {
        let listing = TaskListing(search, isBrief: true)
        var lines: [String?: [(priority: Int32, id: TaskID)]] = [:]
        var cursor: TaskListing.Cursor? = start
        while let place = cursor {
            let part = try await driver.read {
                $0.part(of: listing, at: place, now: NodeDriver.now)
            }
            for row in part.rows {
                switch row {
                case .unclaimed(let record, _):
                    lines[record.spec.submitter, default: []].append(
                        (record.spec.priority, record.id))
                case .whole(let task, _):
                    guard task.state == .queued || task.array?.counts[.queued] ?? 0 > 0 else {
                        continue
                    }
                    lines[task.spec.submitter, default: []].append((task.spec.priority, task.id))
                }
            }
            cursor = part.next
        }
        var next: Set<TaskID> = []
        for line in lines.values {
            let turns = line.sorted { ($1.priority, $0.id) < ($0.priority, $1.id) }
            next.formUnion(turns.prefix(Self.nextCountMax).map(\.id))
        }
        self.driver = driver
        self.scanner = scanner
        self.next = next
    }

    /// The task with its spec and its latest start; `nil` if it gets no forecast.
    func view(of row: TaskListing.Row, for caller: Caller) async throws -> TaskView? {
        guard case .whole(let task, let reason?) = row,
            next.contains(task.id) || reason.kind == .startTime
        else { return nil }
        var view = try await TaskView(whole: task, for: caller, driver)
        var wait = WaitView(reason)
        if wait.lacksLatestStart {
            wait.latestStart = try await scanner.run(
                on: { $0.latestStarts(at: NodeDriver.now) },
                { [id = task.id] starts in starts.time(of: id)?.description })
        }
        view.waiting = wait
        return view
    }
}
