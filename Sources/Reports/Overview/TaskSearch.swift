package import Model
package import Table

/// The criteria that select tasks for a task list.
///
/// A search uses only what its viewer may see, so its results leak nothing.
package struct TaskSearch: Hashable, Sendable {
    /// The states to match.
    package var states = Set(TaskState.allCases)
    /// The names and labels to match.
    package var filter = TaskFilter()
    /// The submitters to match; empty matches all.
    package var submitters: Set<String> = []
    /// The name or ID of the node that has the task's newest attempt, or one of its chunks or ranks.
    package var node: String?
    /// `true` matches only arrays, `false` only other tasks.
    package var isArray: Bool?
    /// Whether to match only tasks with unfetched results.
    package var isUnfetched = false
    /// Whether to leave out the tasks whose work a later retry has completed.
    package var isUnresolved = false
    /// Search words; each must occur in the name, command, labels, submitter or node, or be a
    /// prefix of the state, or a prefix or suffix of the ID (ignoring ASCII case).
    package var words: [String] = []
    /// The only submitter whose arguments are searched, in UTF-8; `nil` searches everyone's.
    package var viewer: [UInt8]?

    /// A task that was found.
    package struct Match: Sendable {
        /// The matching task's ID.
        package let id: TaskID
        /// When the task ended; `nil` until its state is terminal.
        package let ended: WallTime?
    }

    /// The most words in one search.
    package static let wordsMax = 16
    /// The longest search word, in bytes; long enough for any label.
    package static let wordSizeBytesMax = 255
    /// How much of each command is searched, in bytes.
    static let commandSizeBytesMax = 4_096

    /// Makes a search that finds every task.
    package init() {}

    /// Whether a task's name, labels and submitter are the wanted ones.
    package func admits(_ spec: TaskSpec) -> Bool {
        (submitters.isEmpty || spec.submitter.map(submitters.contains) == true)
            && filter.contains(name: spec.name, labels: spec.labels)
    }

    /// The matching tasks and arrays, in order of submission.
    package func matches(in table: TableSnapshot) -> [Match] {
        let terms = words.map { SearchTerm($0, for: viewer, names: table.names) }
        let nodes = node.map(table.nodes(named:))
        let ownersOnNodes = nodes.map { TaskSearch.owners(on: $0, in: table) } ?? []
        let hasStates = states.count < TaskState.allCases.count
        let hasFilter = !submitters.isEmpty || filter != TaskFilter()
        let completions = isUnresolved ? TaskSearch.completeRetries(in: table) : [:]
        var found: [Match] = []
        table.forEach(named: filter.names) { record in
            guard record.isListed, !isUnfetched || table.awaited.contains(record.id) else { return }
            let state = table.state(of: record)
            if hasStates, !states.contains(state) { return }
            if let retry = completions[record.spec.replaced.first ?? record.id], record.id < retry {
                return
            }
            if let isArray, isArray != (record.spec.array != nil) { return }
            if hasFilter, !admits(record.spec) { return }
            let attempt = state == .queued ? nil : record.latestAttempt
            if let nodes, attempt.map({ nodes.contains($0.node) }) != true,
                !ownersOnNodes.contains(record.id)
            {
                return
            }
            for term in terms
            where !term.matches(record.id, record.spec, state, attempt?.node) { return }
            let ended = state.isTerminal ? attempt?.ended ?? record.closed : nil
            found.append(Match(id: record.id, ended: ended))
        }
        return found
    }

    /// The newest complete retry of each task that is not a retry itself.
    private static func completeRetries(in table: TableSnapshot) -> [TaskID: TaskID] {
        var retries: [TaskID: TaskID] = [:]
        table.forEach { record in
            guard let first = record.spec.replaced.first, record.isListed, record.state == .complete
            else { return }
            retries[first] = record.id
        }
        return retries
    }

    /// The arrays with a running chunk on `nodes`, and the tasks with a rank there.
    private static func owners(on nodes: Set<NodeID>, in table: TableSnapshot) -> Set<TaskID> {
        var owners: Set<TaskID> = []
        table.forEach { record in
            if let (task, node) = record.placeOfRank(in: table), nodes.contains(node) {
                owners.insert(task)
            }
            guard record.kind.isFolded, record.state == .claimed || record.state == .running,
                let holder = record.latestAttempt?.node, nodes.contains(holder),
                let array = record.kind.owner
            else { return }
            owners.insert(array)
        }
        return owners
    }
}

/// One search word, preprocessed so that tasks can be matched without formatting them as text.
private struct SearchTerm {
    /// The word in lower case.
    private let bytes: [UInt8]
    private let viewer: [UInt8]?
    private let pattern: TaskIDPattern?
    private var states: [TaskState] = []
    private var nodes: Set<NodeID> = []

    init(_ word: String, for viewer: [UInt8]?, names: [NodeID: String]) {
        self.viewer = viewer
        bytes = word.utf8.map(SearchTerm.lowercased)
        pattern = TaskIDPattern(word)
        states = TaskState.allCases.filter { $0.rawValue.utf8.starts(with: bytes) }
        nodes = Set(names.filter { occurs(in: $0.value) }.keys)
    }

    func matches(_ id: TaskID, _ spec: TaskSpec, _ state: TaskState, _ node: NodeID?) -> Bool {
        if states.contains(state) { return true }
        if let node, nodes.contains(node) { return true }
        if let pattern, pattern.isEnd(of: id) || pattern.beginnings?.contains(id) == true {
            return true
        }
        if let name = spec.name, occurs(in: name) { return true }
        if let submitter = spec.submitter, occurs(in: submitter) { return true }
        for label in spec.labels where occurs(in: label) { return true }
        if let viewer, spec.submitter?.utf8.elementsEqual(viewer) != true {
            return occurs(in: spec.publicProgram, firstBytes: TaskSearch.commandSizeBytesMax)
        }
        var budget = TaskSearch.commandSizeBytesMax
        for argument in spec.command {
            if occurs(in: argument, firstBytes: budget) { return true }
            budget -= argument.utf8.count + 1
            if budget <= 0 { break }
        }
        return false
    }

    private func occurs(in text: String, firstBytes limit: Int = .max) -> Bool {
        var text = text
        return text.withUTF8 { text in
            let lastStart = min(text.count, limit) - bytes.count
            var start = 0
            while start <= lastStart {
                var count = 0
                while count < bytes.count,
                    SearchTerm.lowercased(text[start + count]) == bytes[count]
                {
                    count += 1
                }
                if count == bytes.count { return true }
                start += 1
            }
            return false
        }
    }

    private static func lowercased(_ byte: UInt8) -> UInt8 {
        byte >= UInt8(ascii: "A") && byte <= UInt8(ascii: "Z") ? byte | 0x20 : byte
    }
}
