import APIClient
import Console
import ControlAPI
import Glibc
import JobRuntime
import Model

/// `scontrol`: shows jobs, nodes, partitions and settings, and changes jobs.
struct Scontrol: SlurmProgram {
    static let options =
        SlurmOption.list("all,a details,d oneliner,o")
        + SlurmOption.list("clusters,M= local", .harmless)

    /// Advice for each unsupported command.
    private static let advice = [
        "requeue":
            "a job can requeue only itself; to run an ended job again, under a new ID, use 'client retry'",
        "suspend": "use scancel --full --signal STOP",
        "resume": "use scancel --full --signal CONT",
    ]

    private let arguments: SlurmArguments

    init(_ arguments: SlurmArguments) { self.arguments = arguments }

    func run() async throws {
        arguments.warn(as: .scontrol)
        // `show job=12` means `show job 12`.
        let words = arguments.operands.enumerated().flatMap { position, word in
            position == 1 ? word.keyAndValue.map { [$0.key, $0.value] } ?? [word] : [word]
        }
        let (verb, subject) = (words.first?.lowercased() ?? "", words.dropFirst().first ?? "")
        let name = words.dropFirst(2).first
        switch (verb, subject.lowercased()) {
        case ("show", "job"), ("show", "jobs"), ("show", "jobid"): try await showJobs(name)
        case ("show", "node"), ("show", "nodes"): try await showNodes(name)
        case ("show", "part"), ("show", "partition"), ("show", "partitions"):
            try await showPartitions(name)
        case ("show", "config"): showSettings()
        case ("show", "hostname"), ("show", "hostnames"):
            guard let name = name ?? Variables.own["SLURM_JOB_NODELIST"] else {
                throw ClientFailure("host list is empty")
            }
            try SlurmText.hosts(name).forEach { Output.line($0) }
        case ("show", "hostlist"): Output.line(SlurmText.hostList(try SlurmText.hosts(name ?? "")))
        case ("requeue", _) where JobSite.current?.isNamed(subject) == true:
            // Ignore SIGTERM: a requeue sends it to the job's processes before the reply arrives.
            signal(SIGTERM, SIG_IGN)
            try JobSite.current?.ask(.requeue)
        case ("update", _), ("hold", _), ("uhold", _), ("release", _), ("top", _):
            try await JobUpdate(verb, Array(arguments.operands.dropFirst())).run()
        case ("ping", _):
            let connection = try Connection(nil)
            _ = try await connection.access()
            Output.line("Slurmctld(primary) at \(connection.name) is UP")
        default:
            throw ClientFailure(
                "'\(words.prefix(verb == "show" ? 2 : 1).joined(separator: " "))' is not supported: "
                    + (Self.advice[verb]
                        ?? "use update, hold, release, top, ping, or show job, node, partition, config, hostnames or hostlist")
            )
        }
    }

    private func showJobs(_ id: String?) async throws {
        let connection = try await JobReturns.connection()
        var filter = try await JobFilter(arguments, connection)
        filter.ids = try JobID.list(id.map { [$0] } ?? [])
        filter.since = .now + .seconds(-Squeue.endedSeconds)
        let list = try await JobList(fetchingFrom: connection, forecasts: true)
        let tasks = try await list.tasks(filter, explains: true)
        let jobs = try await list.jobs(of: tasks, filter)
        guard jobs.isEmpty else { return jobs.forEach { write(Self.record(of: $0)) } }
        guard id != nil else { return Output.line("No jobs in the system") }
        Output.error("slurm_load_jobs error: Invalid job id specified")
        throw ClientExit(1)
    }

    private static func record(of job: Job) -> [String] {
        let task = job.task
        let array = job.indices.map { " ArrayJobId=\(job.number) ArrayTaskId=\($0)" } ?? ""
        let lines: [String?] = [
            "JobId=\(job.rawID)\(array) JobName=\(job.name)",
            "UserId=\(job.user)",
            "Priority=\(task.priority ?? 0) Account=\(task[.account] ?? "(null)") QOS=normal",
            "JobState=\(job.state.rawValue) Reason=\(job.why) "
                + "Dependency=\(task[.dependency] ?? "(null)")",
            "Requeue=\(task.whole?.restart == "never" ? 0 : 1) Restarts=\(job.restartCount) "
                + "BatchFlag=\(task[.output] == nil ? 0 : 1) Reboot=0 ExitCode=\(job.exitText)",
            "RunTime=\(SlurmText.duration(job.elapsedSeconds)) "
                + "TimeLimit=\(job.limit(isShort: false)) TimeMin=N/A",
            "SubmitTime=\(SlurmText.time(job.submitted))",
            "StartTime=\(SlurmText.time(job.started ?? job.expectedStart)) EndTime=\(SlurmText.time(job.expectedEnd)) "
                + "Deadline=N/A",
            "Partition=\(job.partition)", "NodeList=\(job.nodeList ?? "")",
            job.node.map { "BatchHost=\($0)" },
            "NumNodes=\(job.nodeCount) NumCPUs=\(job.cpus) NumTasks=\(task[.tasks] ?? "1")",
            "TRES=\(job.resources)", "Command=\(script(of: task) ?? "(null)")",
            task.jobFolder.map { "WorkDir=\($0)" }, task[.comment].map { "Comment=\($0)" },
            (task[.error] ?? task[.output]).map { "StdErr=\(file($0, of: job))" },
            task[.output].map { "StdOut=\(file($0, of: job))" }, "MagpieTask=\(task.id)",
        ]
        return lines.compactMap { $0 }
    }

    /// The batch script's path; job scripts query it to find files in their own folder.
    private static func script(of task: TaskBrief) -> String? {
        guard let path = task[.script], let sent = task[.folder], path.lies(in: sent) else {
            return task[.script]
        }
        return LocalPath(LocalPath(path).below(sent), in: task.jobFolder ?? sent).path
    }

    /// Expands a file name pattern such as `slurm-%j.out`, except for placeholders whose values are
    /// unknown outside the job.
    private static func file(_ pattern: String, of job: Job) -> String {
        let values = [
            "%A": "\(job.number)",
            "%a": job.indices.flatMap { UInt32($0) }?.description ?? "4294967294",
            "%j": "\(job.rawID)", "%J": "\(job.rawID)", "%N": job.node ?? "%N", "%t": "0",
            "%u": job.user, "%x": job.name, "%%": "%",
        ]
        let path = pattern.replacing(/%./) { values[String($0.output)] ?? String($0.output) }
        return LocalPath(path, in: job.task.jobFolder ?? ".").path
    }

    private func showNodes(_ list: String?) async throws {
        let nodes = try await Connection(nil).computeNodes()
        for name in try list.map(SlurmText.hosts) ?? nodes.map(\.name) {
            guard let node = nodes.first(where: { $0.name == name }) else {
                Output.line("Node \(name) not found")
                throw ClientExit(1)
            }
            let partitions = Partition.all(among: [node]).map(\.name).joined(separator: ",")
            write(
                [
                    "NodeName=\(name)", "CPUAlloc=\(node.allocatedCPUs) CPUTot=\(node.wholeCPUs)",
                    "AvailableFeatures=\(node.features)", "Gres=\(node.gres)",
                    "RealMemory=\(node.mebibytes) AllocMem=\(node.allocatedMebibytes)",
                    "State=\(node.slurmState.long.uppercased())", "Partitions=\(partitions)",
                ] + (node.outage.map { ["Reason=\($0)"] } ?? []))
        }
    }

    private func showPartitions(_ name: String?) async throws {
        let nodes = try await Connection(nil).computeNodes()
        for partition in name.map({ [Partition($0, among: nodes)] }) ?? Partition.all(among: nodes)
        {
            guard !partition.nodes.isEmpty else {
                Output.line("Partition \(partition.name) not found")
                throw ClientExit(1)
            }
            let cpus = partition.nodes.reduce(0) { $0 + $1.wholeCPUs }
            write([
                "PartitionName=\(partition.name)",
                "Default=\(partition.label == nil ? "YES" : "NO")",
                "DefaultTime=NONE",
                "MaxNodes=\(RankSpec.counts.upperBound) MaxTime=UNLIMITED MaxCPUsPerNode=UNLIMITED",
                "Nodes=\(SlurmText.hostList(partition.nodes.map(\.name)))",
                "State=UP TotalCPUs=\(cpus) TotalNodes=\(partition.nodes.count)",
                "DefMemPerNode=UNLIMITED MaxMemPerNode=UNLIMITED",
            ])
        }
    }

    private func showSettings() {
        Output.line("Configuration data as of \(SlurmText.time(.now))")
        let settings: KeyValuePairs = [
            "ClusterName": "magpie", "KillWait": "30 sec", "MaxArraySize": "\(JobPlan.membersMax)",
            "MinJobAge": "\(Squeue.endedSeconds) sec", "SLURM_VERSION": SlurmTool.release,
        ]
        for (name, value) in settings {
            Output.line(name + SlurmText.padded("= ", 26 - name.count) + value)
        }
    }

    private func write(_ record: [String]) {
        guard !arguments.has("oneliner") else { return Output.line(record.joined(separator: " ")) }
        for (position, line) in record.enumerated() {
            Output.line((position > 0 ? "   " : "") + line)
        }
        Output.line("")
    }
}
