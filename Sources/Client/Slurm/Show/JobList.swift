import APIClient
import Console
import ControlAPI
import Glibc
import JobRuntime
import Model

/// The criteria by which a command selects jobs; a criterion with an empty list matches every job.
struct JobFilter {
    var ids: [JobID] = [] {
        didSet { withMembers = Set(ids.filter { $0.members != nil }.map(\.number)) }
    }
    /// The numbers of the jobs for which some ID names members.
    private var withMembers: Set<Int> = []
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
        if arguments.has("me") { users = [try await connection.access().name] }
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
            case let own = try await connection.access().name, !users.contains(own)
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
    func admits(_ task: TaskBrief) -> Bool {
        func has(_ wanted: [String], _ value: (Job) -> String) -> Bool {
            wanted.isEmpty || wanted.contains(value(Job(task)))
        }
        return has(users, \.user) && has(names, \.name) && has(partitions, \.partition)
            && has(accounts) { $0.task[.account] ?? "" }
    }

    /// The indices of the array members that the job IDs select; `nil` means all members.
    func members(of task: TaskBrief) -> Set<UInt32>? {
        guard !withMembers.isEmpty, withMembers.contains(JobNumber.of(task.id)) else { return nil }
        let named = ids.filter { $0.number == JobNumber.of(task.id) }.map(\.members)
        guard !named.contains(nil) else { return nil }
        return Set(named.flatMap { $0?.prefix(JobPlan.membersMax) ?? MemberIndices()[...] })
    }
}

/// Finds jobs through the API's lists of tasks and members.
struct JobList: Sendable {
    private let connection: Connection
    /// Whether each task must have its `whole` view.
    private let isWhole: Bool
    private var returns = JobReturns()

    /// The maximum number of array members in one request.
    private static let pageSize = 10_000

    /// From how many job numbers on one list of all tasks is faster than a request for each.
    private static let listedCountMin = 256

    /// How many of a submitter's listed jobs get a latest start; each plays the queue up to its turn.
    private static let forecastsMax = 256

    init(_ connection: Connection, isWhole: Bool = false) {
        (self.connection, self.isWhole) = (connection, isWhole)
    }

    /// First fetches the files of ended jobs; until those are here, a job is listed as running.
    init(fetchingFrom connection: Connection, isWhole: Bool = false) async throws {
        self.init(connection, isWhole: isWhole)
        returns = try await JobReturns.fetching(connection)
    }

    /// The tasks and arrays that may have matching jobs, oldest first; with `explains`, waiting
    /// ones have their reasons.
    func tasks(_ filter: JobFilter, explains: Bool = false) async throws -> [TaskBrief] {
        var found: [TaskBrief]
        if filter.ids.isEmpty {
            // If ended jobs are wanted, the node must not filter by state: an ended array member
            // may belong to a running array. So may a waiting one.
            let isOpenOnly = filter.states.isSubset(of: [.pending, .running])
            found = try await connection.briefs(
                in: filter.states == [.running] ? [.running] : isOpenOnly ? RunState.open : [],
                submitter: filter.users.count == 1 ? filter.users[0] : nil,
                window: TaskWindow(since: isOpenOnly ? nil : filter.since), explains: explains,
                isWhole: isWhole)
            let listed = returns.tasks.isEmpty ? [] : Set(found.map(\.id))
            if let ended = returns.tasks.filter({ !listed.contains($0.id) }).nonEmpty {
                found = (found + ended).sorted { $0.id < $1.id }
            }
        } else {
            found = try await tasks(numbered: Set(filter.ids.map(\.number)), explains: explains)
        }
        found.removeAll { !filter.admits($0) }
        // An older node's list has no reasons.
        guard explains, filter.states.contains(.pending) else { return found }
        return try await replacing(in: found, where: { $0.lacksReason }) {
            try await connection.task(ifKept: $0.id)
        }
    }

    /// The tasks that have these job numbers, oldest first.
    ///
    /// - Throws: `ServerError` if several tasks have one of the numbers.
    func tasks(numbered numbers: Set<Int>, explains: Bool = false) async throws -> [TaskBrief] {
        var (found, rest) = ([TaskBrief](), numbers)
        if numbers.count >= Self.listedCountMin {
            var seen: Set<Int> = []
            rest = []
            for task in try await connection.briefs(explains: explains, isWhole: isWhole) {
                let number = JobNumber.of(task.id)
                guard numbers.contains(number) else { continue }
                if seen.insert(number).inserted { found.append(task) } else { rest.insert(number) }
            }
            guard !rest.isEmpty else { return found }
            found.removeAll { rest.contains(JobNumber.of($0.id)) }
        }
        found += try await Connection.each(Array(rest)) {
            try await JobID(number: $0).task(connection).map { TaskBrief($0) }
        }
        return found.sorted { $0.id < $1.id }
    }

    /// The jobs of `tasks` that match the filter.
    func jobs(of tasks: [TaskBrief], _ filter: JobFilter) async throws -> [Job] {
        var all: [Job] = []
        for task in tasks {
            all += try await jobs(of: task, in: filter.states, only: filter.members(of: task))
        }
        return all.filter {
            filter.nodes.isEmpty || $0.nodes.contains(where: filter.nodes.contains)
        }
    }

    /// Adds the reason and the latest start of each submitter's next waiting tasks, and the start
    /// time of all that wait for one.
    func forecasting(_ tasks: [TaskBrief]) async throws -> [TaskBrief] {
        let next = Dictionary(grouping: tasks.filter(\.mayWait), by: \.submitter).values.flatMap {
            $0.sorted { ($1.priority ?? 0, $0.id) < ($0.priority ?? 0, $1.id) }
                .prefix(Self.forecastsMax).map(\.id)
        }
        let wanted = Set(next + tasks.filter { $0.waitKind == "start_time" }.map(\.id))
        return try await replacing(in: tasks, where: { wanted.contains($0.id) }) {
            try await connection.forecast(of: $0.id)
        }
    }

    /// Fetches some of the tasks again, and drops those that are gone.
    private func replacing(
        in tasks: [TaskBrief], where isWanted: @escaping @Sendable (TaskBrief) -> Bool,
        _ fetch: @escaping @Sendable (TaskBrief) async throws -> TaskView?
    ) async throws -> [TaskBrief] {
        guard tasks.contains(where: isWanted) else { return tasks }
        return try await Connection.each(tasks) { task in
            guard isWanted(task) else { return task }
            return try await fetch(task).map { TaskBrief($0) }
        }
    }

    /// The jobs to list for a task; an array submitted by `client run` is listed as a single job.
    func jobs(of task: TaskBrief, in states: Set<JobState>, only wanted: Set<UInt32>? = nil)
        async throws -> [Job]
    {
        guard let array = task.array, task.isSlurmJob, array.members <= JobPlan.membersMax else {
            let job = Job(returns.shown(task, of: task.id))
            return states.contains(job.state) && wanted == nil ? [job] : []
        }
        let all = try await members(of: task, count: array.members).map {
            (index: $0.index, state: returns.shown($0.state, of: task.id, member: $0.index))
        }
        let chosen = all.filter { wanted?.contains($0.index) ?? true }
        // Also fetch the array members listed as running: they may have ended since.
        let asked = Set(states.flatMap(\.taskStates) + [.claimed, .running])
        let isStale = { (state: RunState) in task.isTerminal && state == .queued }
        let begun = chosen.filter {
            isStale($0.state) || $0.state != .queued && asked.contains($0.state)
        }
        let last = all.last?.index
        var jobs = try await Connection.each(begun.map(\.index)) { index -> Job? in
            let member = try await connection.task(ifKept: "\(task.id)_\(index)")
            return member.map { returns.shown(TaskBrief($0), of: task.id, member: index) }.map {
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

    /// The index and state of each of an array's members.
    func members(of task: TaskBrief, count: Int) async throws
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

extension TaskBrief {
    fileprivate var mayWait: Bool { state == .queued || array?.counts[.queued] ?? 0 > 0 }
    fileprivate var lacksReason: Bool { waitKind == nil && mayWait && whole != nil }
}
