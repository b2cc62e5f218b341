import Model

/// Which task has which birth, of those with an entry that nobody holds: collecting a few tasks need not
/// look at all.
///
/// Follows from a table's entries: two are always equal, and none travels.
struct BirthIndex: Hashable, Sendable {
    private var tasks: [BirthDot: TaskID] = [:]
    /// Whether each birth had one task at a time.
    ///
    /// Only broken nodes give two tasks one birth; replicas must not differ by which of them came last.
    private var isExact = true

    /// The birth of a task that nobody holds is another one, or there is none any more.
    mutating func change(of task: TaskID, from last: BirthDot?, to next: BirthDot?) {
        guard last != next else { return }
        if let last, tasks[last] == task { tasks[last] = nil }
        guard let next else { return }
        if tasks.updateValue(task, forKey: next) != nil { isExact = false }
    }

    /// The tasks with these births; those that `search` finds when the index can't tell.
    func tasks(of dots: Set<BirthDot>, orSearch search: () -> [TaskID]) -> [TaskID] {
        isExact ? dots.compactMap { tasks[$0] } : search()
    }

    static func == (left: BirthIndex, right: BirthIndex) -> Bool { true }

    func hash(into hasher: inout Hasher) {}
}
