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
    /// Whether each task has its `whole` view, and the next waiting ones their latest starts.
    private let forecasts: Bool
    private var returns = JobReturns()

    /// The maximum number of array members in one request.
    private static let pageSize = 10_000

    init(_ connection: Connection, forecasts: Bool = false) {
        (self.connection, self.forecasts) = (connection, forecasts)
    }

    /// First fetches the files of ended jobs; until those are here, a job is listed as running.
    init(fetchingFrom connection: Connection, forecasts: Bool = false) async throws {
        self.init(connection, forecasts: forecasts)
        returns = try await JobReturns.fetching(connection)
    }

    /// The tasks and arrays that may have matching jobs, oldest first; with `explains`, waiting
    /// ones have their reasons.
    func tasks(_ filter: JobFilter, explains: Bool = false) async throws -> [TaskBrief] {
        guard filter.ids.isEmpty else {
            return try await tasks(numbered: Set(filter.ids.map(\.number)), explains: explains)
                .filter(filter.admits)
        }
        var query = query(explains: explains)
        if filter.users.count == 1 { query.submitter = filter.users[0] }
        // If ended jobs are wanted, the node must not filter by state: an ended array member
        // may belong to a running array. So may a waiting one.
        if filter.states.isSubset(of: [.pending, .running]) {
            query.states = filter.states == [.running] ? [.running] : RunState.open
        } else {
            query.window = TaskWindow(since: filter.since)
        }
        var found = try await connection.briefs(query)
        let late = returns.tasks(listedSince: filter.since)
        let listed = late.isEmpty ? [] : Set(found.map(\.id))
        if let ended = late.filter({ !listed.contains($0.id) }).nonEmpty {
            found = (found + ended).sorted { $0.id < $1.id }
        }
        return found.filter(filter.admits)
    }

    /// The tasks that have these job numbers, oldest first.
    ///
    /// - Throws: `ServerError` if several tasks have one of the numbers.
    func tasks(numbered numbers: Set<Int>, explains: Bool = false) async throws -> [TaskBrief] {
        if numbers.count == 1, let number = numbers.first {
            var task = try await JobID(number: number).task(connection)
            if forecasts, let id = task?.id, task?.waiting != nil {
                task = try await connection.forecast(of: id)
            }
            return task.map { [TaskBrief($0)] } ?? []
        }
        var query = query(explains: explains)
        if numbers.count <= QueueQuery.idCountMax {
            query.ids = numbers.compactMap { ShortID.suffix(ofJob: $0) }
        }
        let found = try await connection.briefs(query).filter {
            numbers.contains(JobNumber.of($0.id))
        }
        var seen: Set<Int> = []
        if let twin = found.first(where: { !seen.insert(JobNumber.of($0.id)).inserted }) {
            // The node refuses this number, and names its tasks.
            _ = try await JobID(number: JobNumber.of(twin.id)).task(connection)
        }
        return found
    }

    private func query(explains: Bool) -> QueueQuery {
        var query = QueueQuery()
        query.explains = explains
        query.forecasts = forecasts
        return query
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

    /// The jobs to list for a task; an array submitted by `client run` is listed as a single job.
    func jobs(of task: TaskBrief, in states: Set<JobState>, only wanted: Set<UInt32>? = nil)
        async throws -> [Job]
    {
        guard let array = task.array, task.isSlurmJob, array.members <= JobPlan.membersMax else {
            let job = Job(returns.shown(task, of: task.id))
            return states.contains(job.state) && wanted == nil ? [job] : []
        }
        let members = try await self.members(of: task, count: array.members)
        let all = members.map {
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
        let indices = Set(begun.map(\.index))
        var jobs = try await runs(of: task, members.filter { indices.contains($0.index) }).map {
            let run = returns.shown($0.run, of: task.id, member: $0.index)
            return Job(
                task: task, part: .member($0.index, last: last), state: JobState(run), run: run)
        }
        let queued = chosen.filter { $0.state == .queued && !isStale($0.state) }
        if !queued.isEmpty {
            let indices = MemberIndices(rising: queued.map(\.index))
            jobs.append(Job(task: task, part: .members(indices), state: .pending, run: nil))
        }
        return jobs.filter { states.contains($0.state) }
    }

    /// A single job, or a member of an array.
    struct Part {
        /// The member's index; 0 for a single job.
        let index: UInt32
        let id: String
        /// Whether it has its array's own job number.
        let isLast: Bool
    }

    /// The members of an array that have ended, or else the job itself.
    func endedParts(of task: TaskBrief) async throws -> [Part] {
        guard let array = task.array else { return [Part(index: 0, id: task.id, isLast: true)] }
        let all = try await members(of: task, count: array.members)
        return all.filter { task.isTerminal || RunState.finished.contains($0.state) }.map {
            Part(index: $0.index, id: "\(task.id)_\($0.index)", isLast: $0.index == all.last?.index)
        }
    }

    /// Reads members of an array from one list, and singly if they are few or the list lacks them.
    private func runs(of array: TaskBrief, _ members: [(index: UInt32, state: RunState)])
        async throws -> [(index: UInt32, run: TaskBrief)]
    {
        var listed: [String: TaskBrief] = [:]
        if members.count > Connection.requestsMax {
            var query = QueueQuery()
            query.array = array.id
            query.states = Array(Set(members.map(\.state)))
            for run in try await connection.briefs(query) { listed[run.id] = run }
        }
        return try await Connection.each(members.map(\.index)) {
            [listed] index -> (index: UInt32, run: TaskBrief)? in
            let id = "\(array.id)_\(index)"
            if let run = listed[id] { return (index, run) }
            return try await connection.task(ifKept: id).map { (index, TaskBrief($0)) }
        }
    }

    /// The index and state of each of an array's members.
    private func members(of task: TaskBrief, count: Int) async throws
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
