import APIClient
import Console
import ControlAPI
import Glibc
import JobRuntime
import Model

/// The criteria by which a command selects jobs; a criterion with an empty list matches every job.
struct JobFilter {
    var ids: [JobID] = []
    var states = Set(JobState.allCases)
    var users: [String] = []
    var names: [String] = []
    var partitions: [String] = []
    var accounts: [String] = []
    var nodes: [String] = []
    /// Leaves out the jobs that ended before this time.
    var since: WallTime?

    /// Reads the options that `squeue`, `sacct` and `scancel` spell alike.
    init(_ arguments: SlurmArguments, _ connection: Connection) async throws {
        users = try await Self.submitters(for: arguments.list("user"), connection)
        if arguments.has("me") { users = [try await connection.access().name ?? ""] }
        names = arguments.list("name", "jobname")
        partitions = arguments.list("partition")
        accounts = arguments.list("account", "accounts")
        nodes = try SlurmText.hosts(arguments["nodelist"] ?? "")
    }

    /// Selects every job.
    init() {}

    /// Maps the local `$USER` or `whoami` to the caller's submitter name, which may differ.
    private static func submitters(for users: [String], _ connection: Connection) async throws
        -> [String]
    {
        let local = [Variables.own["USER"], getuid() == 0 ? "root" : nil]
        guard let user = users.first(where: local.contains),
            let own = try await connection.access().name, !users.contains(own)
        else { return users }
        guard access(TaskClient.socketFolder, F_OK) != 0 else {
            return users.map { $0 == user ? own : $0 }
        }
        Output.error(
            "warning: the cluster knows you as \(own), not as \(user); for your jobs, use -u \(own)"
        )
        return users
    }

    /// Whether a task or array has the wanted user, name, partition and account.
    func admits(_ task: TaskView) -> Bool {
        let job = Job(task: task, part: .whole, state: .pending, run: nil)
        return [
            (users, job.user), (names, job.name), (partitions, job.partition),
            (accounts, task[.account] ?? ""),
        ].allSatisfy { $0.0.isEmpty || $0.0.contains($0.1) }
    }

    /// The indices of the array members that the job IDs select; `nil` means all members.
    func members(of task: TaskView) -> Set<UInt32>? {
        let named = ids.filter { $0.number == JobNumber.of(task.id) }.map(\.members)
        guard !named.isEmpty, !named.contains(nil) else { return nil }
        return Set(named.flatMap { $0?.prefix(JobPlan.membersMax) ?? MemberIndices()[...] })
    }
}

/// Finds jobs through the API's lists of tasks and members.
struct JobList: Sendable {
    private let connection: Connection

    /// The maximum number of array members in one request.
    private static let pageSize = 10_000

    init(_ connection: Connection) { self.connection = connection }

    /// The tasks and arrays that may have matching jobs, oldest first.
    func tasks(_ filter: JobFilter) async throws -> [TaskView] {
        var found: [TaskView] = []
        if filter.ids.isEmpty {
            // If ended jobs are wanted, the node must not filter by state: an ended array member
            // may belong to a running array.
            let isOpenOnly = filter.states.isSubset(of: [.pending, .running])
            try await connection.forEachTask(
                in: isOpenOnly ? RunState.open : [],
                submitter: filter.users.count == 1 ? filter.users[0] : nil,
                window: TaskWindow(since: filter.since)
            ) { if filter.admits($0) { found.append($0) } }
        } else {
            let numbers = Array(Set(filter.ids.map(\.number)))
            found = try await Connection.each(numbers) {
                try await JobID(number: $0).task(connection)
            }.filter(filter.admits)
        }
        return found.sorted { $0.id < $1.id }
    }

    /// The jobs of `tasks` that match the filter.
    func jobs(of tasks: [TaskView], _ filter: JobFilter) async throws -> [Job] {
        var all: [Job] = []
        for task in tasks {
            all += try await jobs(of: task, in: filter.states, only: filter.members(of: task))
        }
        return all.filter {
            filter.nodes.isEmpty || $0.nodes.contains(where: filter.nodes.contains)
        }
    }

    /// Adds each waiting task's reason, which task lists omit, and perhaps its latest start.
    func explaining(_ tasks: [TaskView], findsStart: Bool = false) async throws -> [TaskView] {
        try await Connection.each(tasks) { task in
            let mayWait = task.state == .queued || task.array?.counts[.queued] ?? 0 > 0
            if mayWait, findsStart { return try await connection.forecast(of: task.id) }
            return mayWait && task.waiting == nil
                ? try await connection.task(ifKept: task.id) : task
        }
    }

    /// The jobs to list for a task; an array submitted by `client run` is listed as a single job.
    func jobs(of task: TaskView, in states: Set<JobState>, only wanted: Set<UInt32>? = nil)
        async throws -> [Job]
    {
        guard let array = task.array, task.isSlurmJob, array.members <= JobPlan.membersMax else {
            let job = Job(task: task, part: .whole, state: JobState(task), run: task)
            return states.contains(job.state) && wanted == nil ? [job] : []
        }
        let all = try await members(of: task, count: array.members)
        let chosen = all.filter { wanted?.contains($0.index) ?? true }
        // Also fetch the array members listed as running: they may have ended since.
        let asked = Set(states.flatMap(\.taskStates) + [.claimed, .running])
        let isStale = { (state: RunState) in task.isTerminal && state == .queued }
        let begun = chosen.filter {
            isStale($0.state) || $0.state != .queued && asked.contains($0.state)
        }
        let last = all.last?.index
        var jobs = try await Connection.each(begun.map(\.index)) { index -> Job? in
            try await connection.task(ifKept: "\(task.id)_\(index)").map {
                Job(task: task, part: .member(index, last: last), state: JobState($0), run: $0)
            }
        }
        let queued = chosen.filter { $0.state == .queued && !isStale($0.state) }
        if !queued.isEmpty {
            let indices = MemberIndices(rising: queued.map(\.index))
            jobs.append(Job(task: task, part: .members(indices), state: .pending, run: nil))
        }
        return jobs.filter { states.contains($0.state) }
    }

    private func members(of task: TaskView, count: Int) async throws
        -> [(index: UInt32, state: RunState)]
    {
        var members: [(index: UInt32, state: RunState)] = []
        for start in stride(from: 0, to: count, by: Self.pageSize) {
            let end = min(start + Self.pageSize, count)
            let map = try await connection.members(of: task.id, start..<end, cells: Self.pageSize)
            for (name, counts) in map.counts {
                members += zip(map.first, counts).filter { $0.1 > 0 }.map { ($0.0, RunState(name)) }
            }
        }
        return members.sorted { $0.index < $1.index }
    }
}
