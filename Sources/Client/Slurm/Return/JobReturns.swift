import APIClient
import Console
import ControlAPI
import Glibc
import JobRuntime
import Model
import OperatingSystem

/// What `squeue`, `sacct` and `scontrol` know of the jobs whose files are still to come back.
struct JobReturns: Sendable {
    /// The recorded jobs, as the cluster had them before the command's own list.
    private var tasks: [TaskBrief] = []
    /// The records of arrays and of ended jobs; that of another job says nothing yet.
    private var records: [String: JobRecord] = [:]
    private var ids: Set<String> = []
    /// The jobs whose files have come back lately, and when.
    private var returned: [(task: TaskBrief, time: WallTime)] = []

    /// How long a command waits for a fetch, which then goes on without it.
    private static let waitMax: Duration = .seconds(10)
    /// How long `sbatch` waits for canceled jobs to end.
    private static let stopWaitMax: Duration = .seconds(60)
    /// How long `sbatch` waits for a fetch.
    private static let fetchWaitMax: Duration = .seconds(3_600)

    /// Knows of no job.
    init() {}

    /// Looks the recorded jobs up, and those that have `returned`.
    init(_ store: JobRecords, _ connection: Connection, returned: [String: WallTime] = [:])
        async throws
    {
        let recorded = store.ids
        guard let all = (recorded + returned.keys).nonEmpty else { return }
        let wanted = Set(all)
        tasks = try await connection.briefs(
            submitter: try await connection.access().name,
            window: TaskWindow(since: JobRecords.start(of: all))
        ).filter { wanted.contains($0.id) }
        for id in Set(recorded).subtracting(tasks.map(\.id))
        where store.expire(id, unknownTo: connection.name) {
            Output.notice(
                "job \(JobNumber.of(id)) is no longer kept, and its files have not come back")
        }
        read(store, returned: returned)
    }

    /// Connects to the node; while jobs are recorded, it waits for one that restarts.
    ///
    /// Snakemake forgets its jobs after a few failed polls, and then waits forever.
    static func connection() async throws -> Connection {
        let connection = try Connection(nil)
        guard JobRecords()?.ids.isEmpty == false else { return connection }
        _ = try await Outage.outlast(
            onDelay: { Output.notice("waiting for the node at \(connection.name)") },
            { try await connection.access() })
        return connection
    }

    /// Fetches the files of the recorded jobs that have ended, whichever jobs a command is about.
    static func fetching(_ connection: Connection) async throws -> JobReturns {
        guard let store = JobRecords() else { return JobReturns() }
        var returns = try await JobReturns(store, connection, returned: store.pruneReturned())
        try await returns.fetch(store)
        return returns
    }

    /// Waits until the files of a project's ended and canceled jobs are here.
    ///
    /// If they came after a new job's submission, they would count as the user's edits, and stay.
    static func settle(_ project: String, _ connection: Connection) async throws {
        guard let store = JobRecords(), !store.isResting else { return }
        let start = ContinuousClock.now
        var returns = try await JobReturns(store, connection)
        store.rest(after: .now - start)
        while .now < start + stopWaitMax,
            try await returns.isStopping(in: project, store, connection)
        {
            try await Task.sleep(for: .milliseconds(200))
            returns = try await JobReturns(store, connection)
        }
        guard returns.due.contains(where: { $1.folder == project }) else { return }
        // A fetch that is under way may not know of these jobs.
        await awaitFetch(store)
        try await returns.fetch(store)
        await awaitFetch(store)
    }

    private static func awaitFetch(_ store: JobRecords) async {
        guard await store.lock(until: .now + waitMax) == nil else { return }
        Output.notice("waiting for the files of earlier jobs")
        _ = await store.lock(until: .now + fetchWaitMax)
    }

    /// Fetches what is due, or starts to, and prints the lines of all fetches that are over.
    private mutating func fetch(_ store: JobRecords) async throws {
        if !due.isEmpty {
            let fetch = try JobFetch.start()
            _ = try await onThread {
                Descriptor(process: fetch.id)?.awaitInput(until: .now + Self.waitMax)
            }
            read(store, returned: store.pruneReturned())
        }
        guard Files.exists(store.messagesPath), let lock = await store.lock(until: .now) else {
            return
        }
        SlurmTool.tellUser(Files.read(store.messagesPath) ?? [])
        unlink(store.messagesPath)
        withExtendedLifetime(lock) {}
    }

    /// Whether a job of a project was canceled, and was not known to have ended.
    private func isStopping(in project: String, _ store: JobRecords, _ connection: Connection)
        async throws -> Bool
    {
        let running = Set(
            tasks.filter { $0.state == .running && store.record(of: $0.id)?.folder == project }.map(
                \.id))
        guard !running.isEmpty else { return false }
        let now = try await connection.briefs(
            in: [.running], submitter: try await connection.access().name, isWhole: true)
        return now.count { running.contains($0.id) && $0.whole?.cancelRequested == false }
            < running.count
    }

    /// The jobs that a list needs whenever they have ended: the recorded ones, and those whose
    /// files have come since `start`.
    func tasks(listedSince start: WallTime?) -> [TaskBrief] {
        tasks + returned.filter { $0.time >= start ?? $0.time }.map(\.task)
    }

    /// The jobs with files to fetch, in the order in which they have ended.
    var due: [(task: TaskBrief, record: JobRecord)] {
        tasks.compactMap { task in records[task.id].map { (task: task, record: $0) } }
            .filter { $1.isDue($0) }
            .sorted { $0.task.ended?.milliseconds ?? .max < $1.task.ended?.milliseconds ?? .max }
    }

    /// The state to show for a job, or for a member of an array.
    func shown(_ state: RunState, of id: String, member index: UInt32 = 0) -> RunState {
        guard ids.contains(id) else { return state }
        return (records[id] ?? JobRecord(folder: nil, node: "")).shown(state, ofMember: index)
    }

    /// The same for a whole brief.
    func shown(_ run: TaskBrief, of id: String, member index: UInt32 = 0) -> TaskBrief {
        var listed = run
        listed.state = shown(run.state, of: id, member: index)
        if listed.state == .failed, run.state == .complete { listed.exitCode = JobLoss.exitCode }
        return listed
    }

    private mutating func read(_ store: JobRecords, returned times: [String: WallTime]) {
        records = [:]
        for task in tasks where task.isTerminal || task.array != nil {
            records[task.id] = store.record(of: task.id)
        }
        for task in tasks where task.isTerminal && records[task.id] == nil {
            if let time = times[task.id] { returned.append((task, time)) }
        }
        tasks.removeAll { ($0.isTerminal || $0.array != nil) && records[$0.id] == nil }
        ids = Set(tasks.map(\.id))
    }
}
