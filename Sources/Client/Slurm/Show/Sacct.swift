import APIClient
import Console
import ControlAPI
import JobRuntime
import Model

/// `sacct`: lists jobs, the ended ones too, with what they have used.
struct Sacct: SlurmProgram {
    /// One row of `sacct`'s output, for a job or for its batch script.
    private struct Row {
        let job: Job
        let isScript: Bool

        var usage: UsageView? { job.run?.usage }
        var step: String { isScript ? ".batch" : "" }

        /// Returns `text` for a job's row, and an empty string for its batch script's row.
        func own(_ text: String?) -> String { isScript ? "" : text ?? "" }
    }

    private struct Field: Sendable {
        let name: String
        /// The column's width; negative if the column is left-aligned.
        var width: Int
        let value: @Sendable (Row) -> String

        init(_ name: String, _ width: Int, _ value: @escaping @Sendable (Row) -> String) {
            (self.name, self.width, self.value) = (name, width, value)
        }
    }

    static let options =
        SlurmOption.list(
            """
            accounts,A= allocations,X allusers,a brief,b delimiter= endtime,E= format,o= helpformat,e
            jobs,j= name= nodelist,N= noheader,n parsable,p parsable2,P partition,r= starttime,S= state,s=
            user,u= clusters,M= allclusters,L
            """) + SlurmOption.list("duplicates,D local noconvert units=", .harmless)
        + SlurmOption.list("long,l", .refused("choose fields with --format; see --helpformat"))

    private static let widthMax = 4_096

    /// The fields, in the order in which abbreviations are matched.
    private static let fields: [Field] = [
        Field("Account", 10) { $0.job.task[.account] ?? "" },
        Field("AllocCPUS", 10) { "\($0.job.cpus)" },
        Field("AllocNodes", 10) { "\($0.job.nodeCount)" },
        Field("AllocTRES", 10) { $0.job.state == .pending ? "" : $0.job.resources },
        Field("AveCPU", 10) { _ in "" },
        Field("AveRSS", 10) { _ in "" },
        Field("Cluster", 10) { _ in "magpie" },
        Field("Comment", 14) { $0.own($0.job.task[.comment]) },
        Field("CPUTime", 10) { SlurmText.duration($0.job.elapsedSeconds * $0.job.cpus) },
        Field("CPUTimeRAW", 10) { "\($0.job.elapsedSeconds * $0.job.cpus)" },
        Field("Elapsed", 10) { SlurmText.duration($0.job.elapsedSeconds) },
        Field("ElapsedRaw", 10) { "\($0.job.elapsedSeconds)" },
        Field("End", 19) { SlurmText.time($0.job.ended) },
        Field("ExitCode", 8) { $0.job.exitText },
        Field("JobID", -12) { $0.job.id + $0.step },
        Field("JobIDRaw", -12) { "\($0.job.rawID)\($0.step)" },
        Field("JobName", 10) { $0.isScript ? "batch" : $0.job.name },
        Field("MaxDiskRead", 12) { kibibytes($0, \.read) },
        Field("MaxDiskWrite", 12) { kibibytes($0, \.written) },
        Field("MaxRSS", 10) { $0.usage?.memoryPeak == 0 ? "" : kibibytes($0, \.memoryPeak) },
        Field("MaxVMSize", 10) { _ in "" },
        Field("NCPUS", 10) { "\($0.job.cpus)" },
        Field("NNodes", 8) { "\($0.job.nodeCount)" },
        Field("NodeList", 15) { $0.job.nodeList ?? "None assigned" },
        Field("NTasks", 8) { $0.isScript ? "1" : "" },
        Field("Partition", 10) { $0.own($0.job.partition) },
        Field("Priority", 10) { $0.own("\($0.job.task.priority ?? 0)") },
        Field("QOS", 10) { $0.own("normal") },
        Field("Reason", 22) { $0.own($0.job.state == .pending ? $0.job.why : "None") },
        Field("ReqCPUS", 8) { "\($0.job.cpus)" },
        Field("ReqMem", 10) { $0.own($0.job.memory) },
        Field("ReqNodes", 8) { "\($0.job.nodeCount)" },
        Field("ReqTRES", 10) { $0.own($0.job.resources) },
        Field("Start", 19) { SlurmText.time($0.job.started) },
        Field("State", 10) { $0.job.state.rawValue },
        Field("Submit", 19) { SlurmText.time($0.job.submitted) },
        Field("Timelimit", 10) { $0.own($0.job.limit(isShort: false)) },
        Field("TotalCPU", 10) { SlurmText.duration(Int($0.usage?.cpuSeconds ?? 0)) },
        Field("User", 9) { $0.own($0.job.user) },
        Field("WorkDir", 20) { $0.own($0.job.task[.folder]) },
    ]

    private let arguments: SlurmArguments
    private let columns: [Field]

    init(_ arguments: SlurmArguments) throws {
        try arguments.expectNoOperands()
        self.arguments = arguments
        let usual =
            arguments.has("brief")
            ? ["JobID", "State", "ExitCode"]
            : ["JobID", "JobName", "Partition", "Account", "AllocCPUS", "State", "ExitCode"]
        columns = try (arguments.has("format") ? arguments.list("format") : usual).map(Self.column)
    }

    func run() async throws {
        guard !arguments.has("helpformat") else {
            return Self.fields.forEach { Output.line($0.name) }
        }
        arguments.warn(as: .sacct)
        let connection = try await JobReturns.connection()
        var filter = try await JobFilter(arguments, connection)
        filter.ids = try JobID.list(arguments.list("jobs"))
        filter.states = try JobState.set(arguments.list("state")) ?? filter.states
        let since = try Self.time(arguments["starttime"] ?? "today")
        let until = try arguments["endtime"].map(Self.time)
        filter.since = since
        if filter.ids.isEmpty, filter.users.isEmpty, !arguments.has("allusers") {
            let access = try await connection.access()
            if access.role != .admin { filter.users = [access.name] }
        }
        let list = try await JobList(fetchingFrom: connection)
        // Numbered steps are not recorded, and Snakemake asks for each until one is missing.
        let steps = arguments.list("jobs").map { $0.fields(separatedBy: ".").dropFirst().first }
        guard steps.isEmpty || steps.contains(where: { $0.flatMap { Int($0) } == nil }) else {
            return write([])
        }
        let jobs = try await list.jobs(of: list.tasks(filter), filter).filter { job in
            until.map { job.submitted ?? $0 <= $0 } ?? true
        }
        write(
            jobs.flatMap { job in
                let hasScript = job.node != nil && job.task[.output] != nil
                return (hasScript && !arguments.has("allocations") ? [false, true] : [false])
                    .map { Row(job: job, isScript: $0) }
            })
    }

    private func write(_ rows: [Row]) {
        let isParsable = arguments.has("parsable") || arguments.has("parsable2")
        let (delimiter, endsWithDelimiter) = (
            arguments["delimiter"] ?? "|", !arguments.has("parsable2")
        )
        var lines = SlurmLines()
        func addLine(_ text: (Field) -> String) {
            for (position, column) in columns.enumerated() {
                if isParsable {
                    lines.add(cell: text(column))
                    if position < columns.count - 1 || endsWithDelimiter { lines.add(delimiter) }
                } else {
                    lines.add(
                        cell: text(column), width: abs(column.width),
                        isRightAligned: column.width > 0, cutMark: "+")
                    lines.add(" ")
                }
            }
            lines.add("\n")
        }
        if !arguments.has("noheader") {
            addLine { isParsable ? $0.name : String($0.name.prefix(abs($0.width))) }
            if !isParsable { addLine { String(repeating: "-", count: abs($0.width)) } }
        }
        for row in rows { addLine { $0.value(row) } }
        lines.write()
    }

    /// Parses a column of `--format`, `NAME[%[-]WIDTH]`; the name may be abbreviated.
    private static func column(_ text: String) throws -> Field {
        let parts = text.lowercased().fields(separatedBy: "%")
        let width = parts.count == 2 ? Int16(parts[1]).map(Int.init) : nil
        guard !parts[0].isEmpty,
            var field = fields.first(where: { $0.name.lowercased().hasPrefix(parts[0]) }),
            parts.count == 1 || (1...widthMax).contains(abs(width ?? 0))
        else {
            throw ClientFailure("Invalid field requested: \"\(text)\"; see: sacct --helpformat")
        }
        field.width = width ?? field.width
        return field
    }

    private static func kibibytes(_ row: Row, _ amount: KeyPath<UsageView, UInt64>) -> String {
        row.isScript ? row.usage.map { "\($0[keyPath: amount] >> 10)K" } ?? "" : ""
    }

    /// Reads a date, `now`, `now-2days`, `today`, or a time of today.
    private static func time(_ text: String) throws -> WallTime {
        let now = WallTime.now
        let today = String(SlurmText.time(now).prefix(10))
        let written =
            switch text.lowercased() {
            case "now": "0s"
            case "today", "midnight": today
            case "noon": "\(today)T12:00"
            case let word where word.hasPrefix("now-"):
                String(word.dropFirst(4)) + (word.last?.isNumber == true ? "s" : "")
            default: text.contains("-") ? text : "\(today)T\(text)"
            }
        guard let time = try? Quantities.time(written, now: now, zone: .local) else {
            throw ClientFailure(
                "Invalid time specification '\(text)'; use YYYY-MM-DD[THH:MM[:SS]] or now-2days")
        }
        return time
    }
}
