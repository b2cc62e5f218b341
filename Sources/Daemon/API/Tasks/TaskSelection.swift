import Cluster
import ControlAPI
import Hummingbird
import Model

/// Which tasks a request to `GET /v1/tasks` asks for, and in which order.
struct TaskSelection: Hashable, Sendable {
    /// The tasks that were selected.
    struct Page: Sendable {
        var ids: [TaskID]
        /// How many matching tasks are not on this page.
        var omittedCount: Int
        /// The `before` query parameter for the next page of older tasks, if there are any.
        var next: TaskID?
    }

    private(set) var search = TaskSearch()
    let window: TaskWindow
    /// Leaves out this task and all that were submitted later.
    private var before: TaskID?
    private let isNewestFirst: Bool
    /// Whether a task list cut to `limit` keeps the oldest tasks rather than the newest.
    private let keepsOldest: Bool
    /// Whether a recently cached selection is acceptable.
    private let allowsStale: Bool

    /// The largest `limit` for which a task list request may use a cached result.
    private static let sharedCountMax = 1_000

    /// Reads a request's parameters.
    init(_ request: Request, by caller: Caller) throws {
        let parameters = request.uri.queryParameters
        search.states = try TaskSelection.states(in: parameters)
        search.filter = TaskFilter(
            names: parameters.getAll("name").map { String($0) },
            labels: parameters.getAll("label").map { String($0) })
        search.submitters = Set(parameters.getAll("submitter"))
        search.node = parameters.get("node")
        search.isArray = try parameters.choice("kind", "array", or: "task")
        search.isUnfetched = try parameters.flag("unfetched")
        search.isUnresolved = try parameters.flag("unresolved")
        search.words = try TaskSelection.words(in: request.formParameters.get("search") ?? "")
        if !search.words.isEmpty { search.viewer = caller.viewer }
        window = try TaskWindow(now: NodeDriver.wallTime) { parameters.get($0) }
        isNewestFirst = try parameters.choice("order", "newest", or: "oldest") ?? false
        keepsOldest = try parameters.choice("keep", "oldest", or: "newest") ?? false
        allowsStale = try parameters.flag("stale")
        guard let text: String = parameters.get("before") else { return }
        before = TaskID(text)
        guard before != nil else {
            throw InvalidInput("before: expected a whole task ID, got \(text)")
        }
    }

    /// Whether the table must be scanned before replying, rather than streamed.
    var needsScan: Bool {
        !window.isWhole || before != nil || isNewestFirst || !search.words.isEmpty
            || search.node != nil || search.isArray != nil || search.isUnfetched
            || search.isUnresolved
    }

    /// Whether the result may be cached for other requests with the same selection.
    var isShared: Bool { allowsStale && window.limit ?? .max <= TaskSelection.sharedCountMax }

    func page(in table: TableSnapshot) -> Page {
        let matches = search.matches(in: table)
        let earlier = before.map { id in matches.prefix { $0.id < id } } ?? matches[...]
        var page = Page(ids: [], omittedCount: 0)
        if window.newest == .submitted || keepsOldest {
            let recent = window.since.map { since in
                earlier.filter { $0.ended ?? since >= since }[...]
            }
            let candidates = recent ?? earlier
            let limit = window.limit ?? .max
            page.ids = (keepsOldest ? candidates.prefix(limit) : candidates.suffix(limit)).map(\.id)
            page.next = page.ids.first != candidates.first?.id ? page.ids.first : nil
        } else {
            var filter = TaskWindowFilter<TaskID>(window)
            for match in earlier { filter.add(match.id, ended: match.ended) }
            page.ids = filter.finish().items
        }
        page.omittedCount = matches.count - page.ids.count
        if isNewestFirst { page.ids.reverse() }
        return page
    }

    /// The requested task states; all by default.
    private static func states(in parameters: Parameters) throws -> Set<TaskState> {
        let wanted = try parameters.getAll("state").map { text in
            guard let state = TaskState(rawValue: text) else {
                let all = TaskState.allCases.map(\.rawValue).joined(separator: ", ")
                throw InvalidInput("state: expected one of \(all), got \(text)")
            }
            return state
        }
        return Set(wanted.isEmpty ? TaskState.allCases : wanted)
    }

    private static func words(in text: String) throws -> [String] {
        let words = text.split(whereSeparator: \.isWhitespace).map(String.init)
        guard words.count <= TaskSearch.wordsMax,
            words.allSatisfy({ $0.utf8.count <= TaskSearch.wordSizeBytesMax })
        else {
            throw InvalidInput(
                "search: expected at most \(TaskSearch.wordsMax) words of up to "
                    + "\(TaskSearch.wordSizeBytesMax) bytes each; shorten the search")
        }
        return words
    }
}
