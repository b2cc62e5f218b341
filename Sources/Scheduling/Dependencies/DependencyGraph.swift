import Execution
import Model
import Table

/// Tracks whether the dependencies of each unfinished task or array allow it to start.
///
/// It relies only on parents' starts and committed outcomes, so a stale table can delay a task but
/// never start it wrongly. Each dependency is decided once, whatever the number of parents or
/// dependents. What happens to a parent reaches its dependents in slices, through `advance`.
struct DependencyGraph: Sendable {
    /// What a change of the table has caused.
    struct Changes {
        /// The tasks whose `DependencyVerdict` changed, parents before their dependents.
        var decided: [TaskID] = []
        /// Parents whose outputs have begun or ceased to be needed.
        var uploadSources: [TaskID] = []
    }

    private enum State: Equatable, Sendable {
        case waiting, met
        /// The task can never start; `origin` is the ancestor task whose outcome began the chain of
        /// cancellations.
        case never(parent: TaskID, TaskOutcome.Kind, origin: TaskID)
        case parentCollected(TaskID)
    }

    private struct Dependent: Sendable {
        let dependencies: [Dependency]
        /// How many parents the dependent still waits for.
        var awaitedCount = 0
        var state = State.waiting
        /// Whether the task has started once, which proves that its dependencies were met.
        var hasStarted = false

        /// Whether the task can run again without its parents' records.
        var outlivesParents: Bool { hasStarted && dependencies.allSatisfy { $0.upload == nil } }
    }

    /// The conditions that one dependent places on one parent.
    private struct Edge: Sendable {
        var needsSuccess = false
        var needsFailure = false
        var needsOutputs = false
        var needsEnd = false
        var needsMembers = false

        mutating func add(_ dependency: Dependency) {
            if dependency.condition == .success { needsSuccess = true }
            if dependency.condition == .failure { needsFailure = true }
            if dependency.upload != nil { needsOutputs = true }
            if dependency.condition != .start { needsEnd = true }
            if dependency.condition == .member { needsMembers = true }
            // Only the summary of an array that was stopped says which of its chunks have run.
            if dependency.upload != nil, dependency.condition != .success { needsMembers = true }
        }

        func isMet(by kind: TaskOutcome.Kind) -> Bool {
            (!needsSuccess || Dependency.Condition.success.isMet(by: kind))
                && (!needsFailure || Dependency.Condition.failure.isMet(by: kind))
        }
    }

    private let mutation: NodeMutation?
    private var dependents = ShardedDictionary<TaskID, Dependent>()
    /// The dependencies that are not yet met or failed, by parent and then by dependent.
    private var edges: [TaskID: [TaskID: Edge]] = [:]
    /// The dependents that take files from each parent.
    private var uploaders: [TaskID: Set<TaskID>] = [:]
    /// The submission dots of awaited parents that are not in the table.
    private var unknown: [TaskID: BirthDot] = [:]
    /// Ended arrays with dependents that still wait for the chunks' results.
    private var lackingResults: Set<TaskID> = []
    /// The ended arrays that have a dependent task which now waits only for the array's summary to
    /// arrive.
    private var lackingEnds: Set<TaskID> = []
    /// The parent tasks whose start a dependent waits for.
    private var awaitedStarts: Set<TaskID> = []
    private var news = ParentNews()

    init(mutation: NodeMutation?) {
        self.mutation = mutation
    }

    // MARK: Events

    /// Updates dependency verdicts after a record changed or was collected.
    mutating func update(_ task: TaskID, _ record: TaskRecord?, _ table: TaskTable) -> Changes {
        var changes = Changes()
        noteStart(of: record?.queueID ?? task, table)
        if let owner = record?.kind.owner {
            if lackingResults.contains(owner) { noteEnd(of: owner, table) }
            return changes
        }
        let wanted = record?.outcome == nil ? record?.spec.dependencies ?? [] : []
        // Two nodes may have accepted different specs under one ID; the merge keeps one.
        if dependents[task]?.dependencies ?? [] != wanted {
            untrack(task, &changes)
            if !wanted.isEmpty { track(task, wanted, table, &changes) }
        }
        if !wanted.isEmpty, record?.attempts.contains(where: { $0.started != nil }) == true {
            dependents[task]?.hasStarted = true
        }
        if record == nil {
            noteCollection(of: task)
        } else if edges[task] != nil {
            unknown[task] = nil
            noteEnd(of: task, table)
        }
        return changes
    }

    /// Finds parent tasks that were collected before their records reached this node, since no
    /// event reports such a collection.
    mutating func checkUnknownParents(_ table: TaskTable) {
        for parent in unknown.filter({ table.isCollected($0.value) }).keys.sorted() {
            noteCollection(of: parent)
        }
    }

    /// Tells up to `count` dependents what has happened to their parents.
    ///
    /// - Returns: What that has changed, and how many dependents were looked at.
    mutating func advance(_ table: TaskTable, atMost count: Int) -> (changes: Changes, cost: Int) {
        var (changes, cost) = (Changes(), 0)
        while cost < count, let (parent, item, tasks) = takeNews(atMost: count - cost) {
            cost += max(tasks.count, 1)
            tell(tasks, item, of: parent, table, &changes)
        }
        return (changes, cost)
    }

    // MARK: Queries

    /// Whether `advance` has work to do.
    var hasNews: Bool { !news.isEmpty }

    /// Whether a task waits for a parent that the table lacks.
    var hasUnknownParents: Bool { !unknown.isEmpty }

    /// The verdict of an open task or array with dependencies.
    func verdict(of task: TaskID) -> DependencyVerdict {
        switch dependents[task]?.state {
        case .waiting, nil: .waiting
        case .met: .met
        case .parentCollected where dependents[task]?.outlivesParents == true: .met
        case .never(let parent, let kind, _): .never(TaskOutcome(parent: parent, endedAs: kind))
        case .parentCollected(let parent): .parentCollected(TaskOutcome(collectedParent: parent))
        }
    }

    /// The ancestor task whose outcome or collection keeps `task` from ever starting.
    func cause(of task: TaskID) -> TaskID? {
        switch dependents[task]?.state {
        case .never(_, _, let origin), .parentCollected(let origin): origin
        case .waiting, .met, nil: nil
        }
    }

    /// Whether a task still waits for this parent.
    func awaits(_ task: TaskID, parent: TaskID) -> Bool { edges[parent]?[task] != nil }

    /// Whether an open task takes files from `parent`.
    func areOutputsNeeded(of parent: TaskID) -> Bool { uploaders[parent] != nil }

    // MARK: Dependents

    private mutating func track(
        _ task: TaskID, _ dependencies: [Dependency], _ table: TaskTable, _ changes: inout Changes
    ) {
        var dependent = Dependent(dependencies: dependencies)
        for dependency in dependencies {
            let parent = dependency.parent
            if !awaits(task, parent: parent) { dependent.awaitedCount += 1 }
            edges[parent, default: [:]][task, default: Edge()].add(dependency)
            guard dependency.upload != nil else { continue }
            if uploaders[parent] == nil { changes.uploadSources.append(parent) }
            uploaders[parent, default: []].insert(task)
        }
        dependents[task] = dependent
        for dependency in dependencies {
            let parent = dependency.parent
            guard let edge = edges[parent]?[task] else { continue }
            if !edge.needsEnd { awaitedStarts.insert(parent) }
            guard let record = table.record(parent) else {
                let isCollected = dependency.birth.map { table.isCollected($0) } ?? false
                if isCollected || mutation.isOn(.takesUnknownParentAsCollected) {
                    decide(task, .parentCollected(parent), &changes)
                } else if let birth = dependency.birth {
                    unknown[parent] = birth
                }
                continue
            }
            if let kind = endKind(of: record) {
                let hasResults = !edge.needsOutputs || hasResults(record, table)
                parentEnded(record, as: kind, hasResults: hasResults, for: task, table, &changes)
            } else if !edge.needsEnd {
                noteStart(of: parent, table)
            } else if edge.needsSuccess, case .never(_, _, let origin) = dependents[parent]?.state {
                decide(task, .never(parent: parent, .canceled, origin: origin), &changes)
            }
        }
    }

    private mutating func untrack(_ task: TaskID, _ changes: inout Changes) {
        for dependency in dependents.removeValue(forKey: task)?.dependencies ?? [] {
            let parent = dependency.parent
            removeEdge(from: parent, to: task)
            guard uploaders[parent]?.remove(task) != nil, uploaders[parent]?.isEmpty == true
            else { continue }
            uploaders[parent] = nil
            changes.uploadSources.append(parent)
        }
    }

    private mutating func decide(_ task: TaskID, _ state: State, _ changes: inout Changes) {
        switch (dependents[task]?.state, state) {
        case (.waiting, _), (.met, .parentCollected), (.parentCollected, .never):
            dependents[task]?.state = state
            changes.decided.append(task)
            // Cancel the descendants too, without waiting for the lock to close this task.
            guard case .never(_, _, let origin) = state, edges[task] != nil else { break }
            news.add(.doomed(origin: origin), of: task)
        default: break
        }
    }

    // MARK: Parents

    private func endKind(of parent: TaskRecord) -> TaskOutcome.Kind? {
        guard mutation.isOn(.trustsReportedEnds) else { return parent.outcome?.kind }
        return (parent.outcome ?? parent.reportedOutcome)?.kind
    }

    private func hasResults(_ parent: TaskRecord, _ table: TaskTable) -> Bool {
        mutation.isOn(.importsPartOfOutputs) || ParentOutputs.areKnown(of: parent, table)
    }

    private mutating func noteStart(of parent: TaskID, _ table: TaskTable) {
        guard awaitedStarts.contains(parent), let record = table.record(parent),
            ParentProgress(parent: record, table: table).hasStarted
        else { return }
        awaitedStarts.remove(parent)
        news.add(.started, of: parent)
    }

    private mutating func noteEnd(of parent: TaskID, _ table: TaskTable) {
        guard let record = table.record(parent), endKind(of: record) != nil,
            !lackingResults.contains(parent) || lackingEnds.contains(parent)
                || hasResults(record, table)
        else { return }
        news.add(.ended(record), of: parent)
    }

    private mutating func noteCollection(of parent: TaskID) {
        if edges[parent] != nil || uploaders[parent] != nil { news.add(.collected, of: parent) }
    }

    private mutating func takeNews(atMost count: Int) -> (
        parent: TaskID, item: ParentNews.Item, tasks: ArraySlice<TaskID>
    )? {
        news.take(atMost: count) { [edges, uploaders] parent, item in
            let waiting = (edges[parent] ?? [:]).keys
            guard case .collected = item else { return waiting.sorted() }
            return (uploaders[parent] ?? []).union(waiting).sorted()
        }
    }

    private mutating func tell(
        _ tasks: ArraySlice<TaskID>, _ item: ParentNews.Item, of parent: TaskID, _ table: TaskTable,
        _ changes: inout Changes
    ) {
        switch item {
        case .started:
            for task in tasks where edges[parent]?[task]?.needsEnd == false {
                meetEdge(from: parent, to: task, &changes)
            }
        case .ended(let ended):
            // Prefer the current record: an array's results may have arrived since.
            let record = table.record(parent) ?? ended
            guard let kind = endKind(of: record) else { break }
            let hasResults = hasResults(record, table)
            for task in tasks {
                parentEnded(record, as: kind, hasResults: hasResults, for: task, table, &changes)
            }
        case .doomed(let origin):
            for task in tasks where edges[parent]?[task]?.needsSuccess == true {
                decide(task, .never(parent: parent, .canceled, origin: origin), &changes)
            }
        case .collected:
            // Fail the dependents that still wait for the parent, or need its outputs.
            for task in tasks
            where awaits(task, parent: parent) || uploaders[parent]?.contains(task) == true {
                removeEdge(from: parent, to: task)
                decide(task, .parentCollected(parent), &changes)
            }
        }
    }

    private mutating func parentEnded(
        _ record: TaskRecord, as kind: TaskOutcome.Kind, hasResults: Bool, for task: TaskID,
        _ table: TaskTable, _ changes: inout Changes
    ) {
        let parent = record.id
        guard let edge = edges[parent]?[task] else { return }
        guard edge.isMet(by: kind) else {
            removeEdge(from: parent, to: task)
            return decide(task, .never(parent: parent, kind, origin: parent), &changes)
        }
        guard hasResults || !edge.needsOutputs else {
            lackingResults.insert(parent)
            if edge.needsMembers { lackingEnds.insert(parent) }
            return
        }
        guard !edge.needsMembers || ParentProgress(parent: record, table: table).areEndsKnown else {
            lackingEnds.insert(parent)
            return
        }
        meetEdge(from: parent, to: task, &changes)
    }

    private mutating func meetEdge(from parent: TaskID, to task: TaskID, _ changes: inout Changes) {
        removeEdge(from: parent, to: task)
        dependents[task]?.awaitedCount -= 1
        if dependents[task]?.awaitedCount == 0 { decide(task, .met, &changes) }
    }

    private mutating func removeEdge(from parent: TaskID, to task: TaskID) {
        guard edges[parent]?.removeValue(forKey: task) != nil, edges[parent]?.isEmpty == true
        else { return }
        edges[parent] = nil
        unknown[parent] = nil
        lackingResults.remove(parent)
        lackingEnds.remove(parent)
        awaitedStarts.remove(parent)
    }
}
