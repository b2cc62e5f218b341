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
    private(set) var tasks: [TaskBrief] = []
    /// The records of arrays and of ended jobs; that of another job says nothing yet.
    private var records: [String: JobRecord] = [:]
    private var ids: Set<String> = []

    /// How long a command waits for a fetch, which then goes on without it.
    private static let waitMax: Duration = .seconds(10)

    /// Knows of no job.
    init() {}

    /// Looks the recorded jobs up.
    init(_ store: JobRecords, _ connection: Connection) async throws {
        guard let all = store.ids.nonEmpty else { return }
        let wanted = Set(all)
        tasks = try await connection.briefs(
            submitter: try await connection.access().name,
            window: TaskWindow(since: JobRecords.start(of: all))
        ).filter { wanted.contains($0.id) }
        for id in wanted.subtracting(tasks.map(\.id))
        where store.expire(id, unknownTo: connection.name) {
            Output.notice(
                "job \(JobNumber.of(id)) is no longer kept, and its files have not come back")
        }
        read(store)
    }

    /// Fetches the files of the recorded jobs that have ended, whichever jobs a command is about.
    static func fetching(_ connection: Connection) async throws -> JobReturns {
        guard let store = JobRecords() else { return JobReturns() }
        var returns = try await JobReturns(store, connection)
        if !returns.due.isEmpty {
            let fetch = try JobFetch.start()
            _ = try await onThread {
                Descriptor(process: fetch.id)?.awaitInput(until: .now + waitMax)
            }
            returns.read(store)
        }
        if Files.exists(store.messagesPath), let lock = await store.lock(until: .now) {
            Output.write(Files.read(store.messagesPath) ?? [], to: STDERR_FILENO)
            unlink(store.messagesPath)
            withExtendedLifetime(lock) {}
        }
        return returns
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
        return (records[id] ?? JobRecord(folder: "", node: "")).shown(state, ofMember: index)
    }

    /// The same for a whole brief.
    func shown(_ run: TaskBrief, of id: String, member index: UInt32 = 0) -> TaskBrief {
        var run = run
        run.state = shown(run.state, of: id, member: index)
        return run
    }

    private mutating func read(_ store: JobRecords) {
        records = [:]
        for task in tasks where task.isTerminal || task.array != nil {
            records[task.id] = store.record(of: task.id)
        }
        tasks.removeAll { ($0.isTerminal || $0.array != nil) && records[$0.id] == nil }
        ids = Set(tasks.map(\.id))
    }
}
