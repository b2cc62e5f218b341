package import Model

/// A filter on a task list, by end time, by count, or both.
package struct TaskWindow: Hashable, Sendable {
    /// What makes one task newer than another.
    package enum Recency: String, Sendable {
        /// Order by submission time.
        case submitted
        /// Order by end time; unfinished tasks are newest.
        case ended
    }

    /// Leaves out the tasks that finished before this time.
    package var since: WallTime?
    /// Keeps only this many of the newest tasks.
    package var limit: Int?
    /// Whether submission or end time decides which tasks are the newest, for `limit`.
    package var newest: Recency

    /// The valid values of `limit`, up to the number of tasks that a node's table can hold.
    package static let limits = 1...1_000_000
    /// The response header that counts the matching tasks outside the window.
    package static let omittedHeader = "magpie-omitted"
    /// The response header whose value, passed as `before`, requests the next page of older tasks.
    package static let nextHeader = "magpie-next"

    /// Makes a window; by default it holds every task.
    package init(since: WallTime? = nil, limit: Int? = nil, newest: Recency = .submitted) {
        self.since = since
        self.limit = limit
        self.newest = newest
    }

    /// Parses a task list's query parameters; `value` looks one up by name.
    package init(now: WallTime, value: (String) -> String?) throws(InvalidInput) {
        self.init()
        if let text = value("since") {
            do {
                since = try Quantities.time(text, now: now)
            } catch {
                throw InvalidInput("since: \(error.description)")
            }
        }
        if let text = value("limit") {
            guard let count = Int(text), TaskWindow.limits.contains(count) else {
                throw InvalidInput(
                    "limit: expected a number from 1 to \(TaskWindow.limits.upperBound), got \(text)"
                )
            }
            limit = count
        }
        if let text = value("newest") {
            guard let recency = Recency(rawValue: text) else {
                throw InvalidInput("newest: expected submitted or ended, got \(text)")
            }
            newest = recency
        }
    }

    /// Whether no task is left out.
    package var isWhole: Bool { since == nil && limit == nil }

    /// The query parameters that ask for this window, not yet percent-encoded.
    package var parameters: [(String, String)] {
        var parameters: [(String, String)] = []
        if let since { parameters.append(("since", Quantities.text(since))) }
        if let limit { parameters.append(("limit", "\(limit)")) }
        if newest != .submitted { parameters.append(("newest", newest.rawValue)) }
        return parameters
    }
}

/// Applies a `TaskWindow` to tasks that arrive in order of submission.
///
/// With a limit it holds at most twice that many items, however many arrive.
package struct TaskWindowFilter<Item> {
    private struct Candidate {
        var recency: Int64
        var position: Int
        var item: Item
    }

    private let window: TaskWindow
    private var candidates: [Candidate] = []
    private var addedCount = 0

    /// Makes a filter that has seen no task.
    package init(_ window: TaskWindow) {
        self.window = window
    }

    /// Adds the next task; `ended` is `nil` unless it has finished at a known time.
    package mutating func add(_ item: Item, ended: WallTime?) {
        addedCount += 1
        if let since = window.since, let ended, ended < since { return }
        let recency = window.newest == .ended ? ended?.milliseconds ?? .max : 0
        candidates.append(Candidate(recency: recency, position: addedCount, item: item))
        if let limit = window.limit, candidates.count >= 2 * limit { keepNewest(limit) }
    }

    /// The items within the window in order of submission, and how many were left out.
    package mutating func finish() -> (items: [Item], omittedCount: Int) {
        if let limit = window.limit {
            keepNewest(limit)
            candidates.sort { $0.position < $1.position }
        }
        return (candidates.map(\.item), addedCount - candidates.count)
    }

    private mutating func keepNewest(_ count: Int) {
        candidates.sort { ($0.recency, $0.position) < ($1.recency, $1.position) }
        candidates.removeFirst(max(candidates.count - count, 0))
    }
}
