import APIClient
import Console
import ControlAPI
import Glibc
import JobRuntime
import Model

/// `scancel`: cancels jobs, or sends them a signal.
struct Scancel: SlurmProgram {
    static let options = SlurmOption.list(
        """
        account,A= batch,b clusters,M= full,f jobname= me name,n= nodelist,w= partition,p= quiet,Q signal,s=
        state,t= user,u= verbose,v
        """)

    private static let selectors = [
        "account", "jobname", "me", "name", "nodelist", "partition", "state", "user",
    ]

    private let arguments: SlurmArguments
    private let ids: [JobID]
    /// The signal; `nil` to cancel.
    private let signal: Int32?

    init(_ arguments: SlurmArguments) throws {
        self.arguments = arguments
        if let step = arguments.operands.first(where: { $0.contains(".") }) {
            throw ClientFailure("the step \(step) is not supported: name the whole job")
        }
        ids = try JobID.list(arguments.operands)
        // Reject an empty job ID: an unset variable in a script must not select all jobs.
        guard !ids.isEmpty || arguments.operands.isEmpty else {
            throw ClientFailure("Invalid job id: it is empty")
        }
        for name in Self.selectors where name != "me" && arguments.has(name) {
            guard arguments.list(name).isEmpty else { continue }
            throw ClientFailure(slurmUsage: "--\(name) is empty; give a value, or omit the option")
        }
        guard !ids.isEmpty || Self.selectors.contains(where: arguments.has) else {
            throw ClientFailure("No job identification provided")
        }
        let number = try arguments["signal"].map { try Quantities.signal($0) }
        signal = number == SIGKILL ? nil : number
    }

    func run() async throws {
        let connection = try Connection(nil)
        var filter = try await JobFilter(arguments, connection)
        filter.ids = ids
        let states = try JobState.set(arguments.list("state")) ?? filter.states
        filter.states = states.intersection([.pending, .running])
        if ids.isEmpty, filter.users.isEmpty {
            let access = try await connection.access()
            if access.role != .admin { filter.users = [access.name] }
        }
        let list = JobList(connection)
        var tasks = try await list.tasks(filter).filter { !$0.isTerminal }
        var failures: [(id: String, cause: String)] = []
        if signal != nil {
            let known = Set(tasks.map { JobNumber.of($0.id) })
            failures = ids.filter { !known.contains($0.number) }
                .map { ("\($0.number)", "Invalid job id specified") }
        }
        if signal == nil, tasks.count > Connection.requestsMax {
            let canceled = try await cancelTogether(tasks, filter, list, connection)
            tasks.removeAll { canceled.contains($0.id) }
        }
        // Cancel queued and dependent jobs first, so that no cancel lets another job start.
        for task in tasks.reversed().sorted(by: { $0.state == .queued && $1.state != .queued }) {
            let isWhole = signal == nil && filter.takesAll(of: task)
            var jobs = [Job(task)]
            if let cause = refusal(of: task, filter) {
                failures.append((jobs[0].id, cause))
                continue
            }
            if !isWhole { jobs = try await selection(in: task, filter, list) }
            if !jobs.isEmpty, signal == nil, filter.states == [.running], task.unlistedCount > 0 {
                Output.error(
                    "scancel: warning: the array \(jobs[0].id) of 'client run' is one job, so its "
                        + "waiting members (\(task.unlistedCount)) are canceled too")
            }
            for job in jobs.sorted(by: { $0.state == .pending && $1.state != .pending }) {
                do {
                    try await reporting { try await stop(job, connection) }
                } catch let failure as ClientFailure {
                    failures.append((job.id, failure.message))
                }
            }
        }
        for (id, cause) in failures {
            Output.error("scancel: error: Kill job error on job id \(id): \(cause)")
        }
        guard failures.isEmpty else { throw ClientExit(1) }
    }

    /// Cancels in one request the tasks and arrays that end as a whole; returns those canceled.
    private func cancelTogether(
        _ tasks: [TaskBrief], _ filter: JobFilter, _ list: JobList, _ connection: Connection
    ) async throws -> Set<String> {
        let parted = tasks.filter { $0.array != nil && !filter.takesAll(of: $0) }
        var jobs = tasks.filter { $0.array != nil && filter.takesAll(of: $0) }.map { Job($0) }
        jobs += try await list.jobs(of: tasks.filter { $0.array == nil }, filter)
        // Running jobs come after the waiting members of other arrays, which could take their room.
        if !parted.isEmpty { jobs.removeAll { $0.state != .pending } }
        let isByUser =
            ids.isEmpty && filter.users.count == 1
            && Self.selectors.allSatisfy { ["me", "user"].contains($0) || !arguments.has($0) }
        let canceled = try await connection.cancel(
            many: jobs.map(\.task.id), allOf: isByUser ? filter.users[0] : nil)
        for job in jobs where arguments.has("verbose") && canceled.contains(job.task.id) {
            Output.error("scancel: Terminating job \(job.id)")
        }
        return canceled
    }

    /// Why `filter` cannot apply to an array of `client run`, which is listed as a single job.
    func refusal(of task: TaskBrief, _ filter: JobFilter) -> String? {
        guard task.array != nil, !task.isSlurmJob else { return nil }
        let (cause, number) = ("an array of 'client run' is one job", JobNumber.of(task.id))
        if let index = filter.members(of: task)?.min() {
            return "\(cause); for one member, use 'client cancel \(task.id)_\(index)' if it waits, "
                + "or else 'client kill \(task.id)_\(index)'"
        }
        let waiting = task.unlistedCount
        guard signal == nil, JobState(task) == .running, waiting > 0, filter.nodes.isEmpty,
            filter.states == [.pending]
        else { return nil }
        return "\(cause), and it has started, so its waiting members (\(waiting)) were not "
            + "canceled; to cancel them with the running ones, run: scancel \(number)"
    }

    /// The task's jobs that match `filter`.
    ///
    /// If all unfinished members of an array are to be canceled, it returns the array as one job.
    private func selection(in task: TaskBrief, _ filter: JobFilter, _ list: JobList) async throws
        -> [Job]
    {
        let jobs = try await list.jobs(of: [task], filter)
        guard signal == nil else { return jobs.filter { $0.state == .running } }
        let open = try await list.jobs(of: task, in: [.pending, .running])
        guard !jobs.isEmpty, jobs.map(\.id) == open.map(\.id) else { return jobs }
        return [Job(task)]
    }

    private func stop(_ job: Job, _ connection: Connection) async throws {
        if arguments.has("verbose") {
            Output.error("scancel: \(signal == nil ? "Terminating" : "Signaling") job \(job.id)")
        }
        switch job.part {
        case .whole where signal == nil: try await connection.cancel(job.task.id)
        case .whole: try await sendSignal(to: job.task.id, of: job, connection)
        case .member(let index, _) where job.state == .running:
            try await sendSignal(to: "\(job.task.id)_\(index)", of: job, connection)
        case .member(let index, _): try await cancel(waiting: index, of: job, connection)
        case .members(let indices):
            guard indices.count < ArraySpec.failureLimits.upperBound else {
                throw ClientFailure(
                    "fewer than \(ArraySpec.failureLimits.upperBound) members can be canceled "
                        + "without their array; cancel that with: scancel \(job.number)")
            }
            // Cancel the highest index first, or a cancel could let the next array member start.
            _ = try await Connection.each(Array(indices.reversed())) { index -> UInt32? in
                try await cancel(waiting: index, of: job, connection)
                return index
            }
        }
    }

    /// Cancels an array member that was pending when the jobs were listed.
    private func cancel(waiting index: UInt32, of job: Job, _ connection: Connection) async throws {
        let id = "\(job.task.id)_\(index)"
        do {
            try await connection.cancel(id)
        } catch let error as ServerError where error.status == 409 {
            let state = try await connection.task(ifKept: id).map { JobState($0) }
            guard state != .pending else { throw error }
            guard state == .running,
                try JobState.set(arguments.list("state"))?.contains(.running) ?? true
            else { return }
            try await sendSignal(to: id, of: job, connection)
        }
    }

    private func sendSignal(to id: String, of job: Job, _ connection: Connection) async throws {
        var number = signal ?? JobSignal.cancel
        if let signal, job.task.isSlurmJob {
            let audience: JobSignal.Audience =
                arguments.has("full") ? .all : arguments.has("batch") ? .script : .steps
            number = try JobSignal.request(signal, for: audience)
        }
        try await connection.signal(id, number)
    }
}

extension JobFilter {
    /// Whether every unfinished job of a task or array is selected.
    fileprivate func takesAll(of task: TaskBrief) -> Bool {
        members(of: task) == nil && nodes.isEmpty && states.count == 2
    }
}

extension TaskBrief {
    /// How many members wait in an array of `client run`; they are not listed as jobs.
    fileprivate var unlistedCount: Int {
        guard let counts = array?.counts, !isSlurmJob else { return 0 }
        return counts[RunState.queued] + counts[RunState.claimed]
    }
}
