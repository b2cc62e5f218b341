import APIClient
import Console
import ControlAPI
import JobRuntime
import Model

/// `squeue`: lists the jobs that wait or run.
struct Squeue: SlurmProgram {
    static let options =
        SlurmOption.list(
            """
            account,A= all,a array,r Format,O= format,o= jobs,j? long,l me name,n= nodelist,w= noheader,h
            only-job-state partition,p= sort,S= start states,t= user,u=
            """) + SlurmOption.list("clusters,M= local noconvert", .harmless)
        + SlurmOption.list("iterate,i=", .refused("use watch(1), or 'client top'"))
        + SlurmOption.list("steps,s?", .refused("steps are not recorded"))

    /// For how long an ended job is listed, in seconds: Slurm's `MinJobAge`.
    static let endedSeconds = 300

    private static let fields: [SlurmField<Job>] = [
        .init("i", "JobArrayID", "JOBID") { $0.id },
        .init("A", "JobID", "JOBID") { "\($0.rawID)" },
        .init("F", "ArrayJobID", "ARRAY_JOB_ID") { "\($0.number)" },
        .init("K", "ArrayTaskID", "ARRAY_TASK_ID") { $0.indices ?? "N/A" },
        .init("j", "Name", "NAME") { $0.name },
        .init("u", "UserName", "USER") { $0.user },
        .init("P", "Partition", "PARTITION") { $0.partition },
        .init("T", "State", "STATE") { $0.state.rawValue },
        // Show OOM as F, since Nextflow can't parse it.
        .init("t", "StateCompact", "ST") { $0.state == .outOfMemory ? "F" : $0.state.code },
        .init("M", "TimeUsed", "TIME", staysWhole: true) {
            SlurmText.duration($0.elapsedSeconds, isShort: true)
        },
        .init("l", "TimeLimit", "TIME_LIMIT", staysWhole: true) { $0.limit(isShort: true) },
        .init("L", "TimeLeft", "TIME_LEFT", staysWhole: true) { job in
            job.limitSeconds.map { SlurmText.duration($0 - job.elapsedSeconds, isShort: true) }
                ?? "UNLIMITED"
        },
        .init("D", "NumNodes", "NODES") { "\($0.nodeCount)" },
        .init("C", "NumCPUs", "CPUS") { "\($0.cpus)" },
        .init("c", "MinCpus", "MIN_CPUS") { "\($0.cpusPerNode)" },
        .init("m", "MinMemory", "MIN_MEMORY") { $0.memory ?? "0" },
        .init("b", "tres-per-node", "TRES_PER_NODE") {
            $0.task[.gpus].map { "gres:gpu:\($0)" } ?? "N/A"
        },
        .init("N", "NodeList", "NODELIST") { $0.nodeList ?? "" },
        .init("B", "BatchHost", "EXEC_HOST") { $0.node ?? "n/a" },
        .init("Y", "SchedNodes", "SCHEDNODES") { _ in "(null)" },
        .init("R", "ReasonList", "NODELIST(REASON)") {
            [.running, .completed, .canceled].contains($0.state) ? $0.nodeList ?? "" : "(\($0.why))"
        },
        .init("r", "Reason", "REASON") { $0.why },
        .init("V", "SubmitTime", "SUBMIT_TIME") { SlurmText.time($0.submitted) },
        .init("S", "StartTime", "START_TIME") {
            SlurmText.time($0.started ?? $0.expectedStart, else: "N/A")
        },
        .init("e", "EndTime", "END_TIME") { SlurmText.time($0.expectedEnd, else: "N/A") },
        .init("Z", "WorkDir", "WORK_DIR") { $0.task[.folder] ?? "(null)" },
        .init("o", "Command", "COMMAND") { $0.task[.script] ?? "(null)" },
        .init("k", "Comment", "COMMENT") { $0.task[.comment] ?? "(null)" },
        .init("a", "Account", "ACCOUNT") { $0.task[.account] ?? "(null)" },
        .init("E", "Dependency", "DEPENDENCY") { $0.task[.dependency] ?? "(null)" },
        .init("q", "QOS", "QOS") { _ in "normal" },
        .init("Q", "PriorityLong", "PRIORITY") { "\($0.task.priority ?? 0)" },
    ]

    private let arguments: SlurmArguments
    private let format: SlurmFormat<Job>
    private let ids: [JobID]

    init(_ arguments: SlurmArguments) throws {
        self.arguments = arguments
        // As in Slurm, the job list may follow --jobs as a separate word.
        if !arguments.has("jobs") { try arguments.expectNoOperands() }
        ids = try JobID.list(arguments.list("jobs") + arguments.operands)
        let middle =
            arguments.has("start")
            ? "%.2t %.19S %.6D %20Y"
            : arguments.has("long") ? "%.8T %.10M %.9l %.6D" : "%.2t %.10M %.6D"
        format = try SlurmFormat(arguments, usual: "%.18i %.9P %.8j %.8u \(middle) %R", Self.fields)
    }

    func run() async throws {
        arguments.warn(as: .squeue)
        let connection = try await JobReturns.connection()
        var filter = try await JobFilter(arguments, connection)
        filter.ids = ids
        filter.states =
            try JobState.set(arguments.list("states"))
            ?? (arguments.has("start") ? [.pending] : [.pending, .running])
        filter.since = .now + .seconds(-Self.endedSeconds)
        let findsStart = format.fields.contains { $0.letter == "S" }
        let list = try await JobList(fetchingFrom: connection, forecasts: findsStart)
        let explains = format.fields.contains { "RrS".contains($0.letter) }
        let tasks = try await list.tasks(filter, explains: explains)
        if ids.count == 1, tasks.isEmpty, try await ids[0].task(connection) == nil {
            Output.error("slurm_load_jobs error: Invalid job id specified")
            throw ClientExit(1)
        }
        var jobs = try await list.jobs(of: tasks, filter)
        if arguments.has("array") { jobs = jobs.flatMap(Self.eachMember) }
        let hasHeader = !arguments.has("noheader")
        if hasHeader, arguments.has("long") { Output.line(SlurmFormat<Job>.dateLine) }
        format.write(try sorted(jobs), hasHeader: hasHeader)
    }

    private static func eachMember(of job: Job) -> [Job] {
        guard case .members(let indices) = job.part else { return [job] }
        return indices.map {
            Job(task: job.task, part: .member($0, last: indices.last), state: job.state, run: nil)
        }
    }

    /// Sorts jobs by the field letters of `--sort`, and then by submission order.
    private func sorted(_ jobs: [Job]) throws -> [Job] {
        let keys = (arguments["sort"] ?? "P,t").fields(separatedBy: ",")
        return try keys.reversed().reduce(jobs) { jobs, key in
            let letter = key.last == "p" ? "Q" : key.last
            guard let field = Self.fields.first(where: { $0.letter == letter }) else {
                throw ClientFailure("--sort: \(key) is not supported; use the letters of --format")
            }
            // Pad numbers and durations, so that they sort correctly as text.
            let width = "iAFKMlLCcQ".contains(field.letter) ? 24 : 0
            let texts = jobs.map {
                width == 0 ? field.value($0) : SlurmText.padded(field.value($0), width)
            }
            let isFalling = key.hasPrefix("-")
            return jobs.indices.sorted { isFalling ? texts[$0] > texts[$1] : texts[$0] < texts[$1] }
                .map { jobs[$0] }
        }
    }
}
