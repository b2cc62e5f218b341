import APIClient
import Console
import ControlAPI
import Foundation
import Model
import Slurm
import Submission
import Workspace

/// What `client status` prints about a task.
struct StatusPage {
    typealias Field = Fields.Field

    let task: TaskView
    let now: WallTime
    /// The value of `--node`, which a suggested command must repeat.
    var nodeOption: String?
    /// Whether attempts are shown with all their times.
    var isWide = false
    /// What the task uses at this moment, if it runs.
    var stats: StatsView?
    /// Notices about files that earlier attempts wrote outside the checkpoint folder.
    var missingFiles: [StoppedAttempts.Finding] = []
    /// The checkpoint that may have made the last attempt fail.
    var suspect: SuspectCheckpoint?
    /// Options for the suggested `client retry`, to raise a limit that the task hit.
    var retryOptions: [String] = []

    /// A paragraph of the page.
    private enum Section {
        case fields([Field])
        case table([String])

        var lines: [String] {
            switch self {
            case .fields(let fields): Fields.lines(of: fields)
            case .table(let lines): lines
            }
        }
    }

    /// All facts about the task; both forms of the page are made from them.
    private var sections: [Section] {
        [
            .fields(summary + times), .fields(arrayFields(isExact: isWide) + dependencyFields),
            .table(RankText.table(of: task)), .table(resources),
            .fields([("Hint", GPUText.advice(for: task, now: stats?.gpus ?? []))]),
            .fields(files), .fields(checkpointFields), .table(attempts),
            .fields([("Run again", runLine?.textFromHere)]),
        ]
    }

    /// The page for a terminal.
    var lines: [String] { Self.joining(sections.map(\.lines)) }

    /// The page for a pipe.
    ///
    /// Scripts read its first lines and its last tables, so those keep their form. Between them
    /// stands whatever else `sections` has.
    var linesForPipe: [String] {
        var start = TaskTable.lines(of: [TaskTable.row(of: task, isWide: isWide)], isWide: isWide)
        start += [
            runLine?.text, task.reason.nonEmpty, task.usage.map(UsageText.line),
            task.gpus.map { GPUText.line($0) }, GPUText.advice(for: task),
            task.waiting?.text ?? task.waitsFor, task.pause.map { "paused \($0.text)" },
        ].compactMap { $0 }
        let first =
            queueFields + arrayFields(isExact: true) + dependencyFields + files + checkpointFields
        let (labels, ranks) = (Set(first.map(\.label)), RankText.table(of: task))
        var (fields, tables) = (first, [[String]]())
        for section in sections {
            switch section {
            case .fields(let all):
                fields += all.filter { !labels.contains($0) && !start.contains($1 ?? "") }
            case .table(let lines):
                if lines != attempts, lines != ranks { tables.append(lines) }
            }
        }
        tables += [task.attempts.isEmpty ? [] : TaskTable.lines(of: task.attempts), ranks]
        return Self.joining([start + Fields.lines(of: fields)] + tables)
    }

    private static func joining(_ paragraphs: [[String]]) -> [String] {
        Array(paragraphs.filter { !$0.isEmpty }.joined(separator: [""]))
    }

    /// Describes `--on-partition rerun`, the default of tasks from older releases.
    private var outageText: String? {
        guard task.state == .running, task.spec?.onPartition == "rerun" else { return nil }
        return "kill it (--on-partition rerun)"
    }

    private var runLine: RunLine? { task.spec.map { RunLine($0, member: task.member) } }

    // MARK: State and times

    private var summary: [Field] {
        var state = ListCommand.shownState(of: task)
        if let code = task.exitCode { state += ", exit code \(code)" }
        if task.outOfMemory { state += ", out of memory" }
        return [
            ("Task", task.id), ("Job", task.jobID), ("Name", task.name),
            ("Labels", task.labels?.joined(separator: ", ")), ("State", state),
            ("Reason", task.reasonParts.cause), ("Note", task.reasonParts.remark),
            ("Paused", task.pause?.text), ("Outages", outageText),
        ] + waitFields + [
            ("Command", Shell.line(task.command)),
            ("Image", task.spec?.image), ("Node", task.ranks == nil ? task.node : nil),
            ("Arch", task.arch == "\(Architecture.current)" ? nil : task.arch),
            ("Nodes", task.ranks.map { "\($0.count)" }), ("Submitter", task.submitter),
            ("Head task", task.headTask),
            // `arrayFields` names the arrays whose files a retry inherits.
            (
                "Replaces",
                task.array?.retryOf == nil && task.member == nil ? task.replaces?.last : nil
            ),
        ] + queueFields
    }

    /// Lines on why the task waits, with a pointer to `client why` for details.
    private var waitFields: [Field] {
        guard let wait = task.shownWait else { return [] }
        let hasDetails = ["turn", "no_room", "kept_room", "no_eligible_node", "ranks"].contains(
            wait.kind)
        return StatusPage.fields(of: wait)
            + [("Details", hasDetails ? command("why", shortID) : nil)]
    }

    static func fields(of wait: WaitView) -> [Field] {
        let start = WallTime(api: wait.latestStart).map {
            "\(ClockZone.local.text($0)) (\(DurationText.distance(to: $0, now: .now))), unless more is submitted"
        }
        return [
            ("Waiting", wait.reason), ("Time left", wait.timeLeft), ("Starts by", start),
            ("Remedy", wait.remedy),
        ]
    }

    /// The lines for a non-default priority, the task's schedule, and who has changed the task.
    private var queueFields: [Field] {
        var fields: [Field] = [
            ("Priority", task.priority.flatMap { $0 == 0 ? nil : "\($0)" }),
            ("Schedule", task.schedule),
        ]
        for change in task.changes ?? [] {
            let (by, time) = (change.by, ClockZone.local.text(change.time))
            fields.append(
                change.option == "cancel"
                    ? ("Canceled", "by \(by) at \(time)")
                    : ("Changed", "\(by) \(change.text) at \(time)"))
        }
        return fields
    }

    private var times: [Field] {
        let submitted = WallTime(api: task.submitted)
        let started = task.state == .queued ? nil : WallTime(api: task.started)
        func text(_ time: WallTime, _ remark: String) -> String {
            "\(ClockZone.local.text(time)) (\(remark))"
        }
        func age(_ time: WallTime) -> String { text(time, "\(DurationText.rough(now - time)) ago") }
        return [
            ("Submitted", submitted.map(age)),
            (
                "Not before",
                WallTime(api: task.spec?.notBefore).map {
                    text($0, DurationText.distance(to: $0, now: now))
                }
            ),
            (
                "Started",
                started.map {
                    text($0, "\(DurationText.precise($0 - (submitted ?? $0))) after submission")
                }
            ),
            ("Ended", task.endTime.map(age)), ("Kept until", ResultText.keptUntil(task, now: now)),
        ]
    }

    private var attempts: [String] {
        guard !task.attempts.isEmpty else { return [] }
        if isWide { return TaskTable.lines(of: task.attempts) }
        var table = Table(header: ["ATTEMPT", "STATE", "EXIT", "NODE", "TOKEN", "TIME", "REASON"])
        for attempt in task.attempts {
            let end = attempt.state == .running ? now : WallTime(api: attempt.ended)
            let time = WallTime(api: attempt.started).flatMap { start in end.map { $0 - start } }
            table.rows.append([
                "\(attempt.attempt)", attempt.shownState, attempt.exitCode.map { "\($0)" } ?? "-",
                attempt.node, attempt.token, time.map(DurationText.precise) ?? "-",
                attempt.reason.isEmpty ? "-" : attempt.reason,
            ])
        }
        return table.lines
    }

    // MARK: Resources

    private var resources: [String] {
        let spec = task.spec
        let usage = stats?.usage ?? task.usage
        let runTime = task.runTime(at: now)
        func asked(_ key: String, _ value: String?) -> String? {
            guard let value, spec?.unnamedLimits?.contains(key) == true else { return value }
            // Default CPU and memory are only reservations, which the task may exceed.
            return key == "pids" ? "\(value) (default)" : "\(value) (or more)"
        }
        let rows: [(name: String, asked: String?, used: String?)] = [
            (
                "Time",
                (task.timeoutSeconds ?? spec?.timeoutSeconds).map {
                    DurationText.precise(.seconds($0))
                        + (task.array == nil ? "" : " for each member")
                },
                runTime.map(DurationText.precise)
            ),
            (
                "CPU", asked("cpus", spec?.cpus.map(StatusPage.cores)),
                usage.map { StatusPage.cpu($0, over: runTime) }
            ),
            ("Memory", asked("memory", spec?.memory.map(UsageText.bytes)), memory(usage)),
            (
                "GPUs",
                spec?.gpuMemory.map { "\(UsageText.bytes($0)) of one" }
                    ?? task.gpus.map { "\($0.names.count)" },
                task.gpus.map { GPUText.line($0, now: stats?.gpus ?? []) }
            ),
            (
                "Processes", asked("pids", spec?.pids.map { "\($0)" }),
                stats.map { "\($0.pids) now" }
            ),
            (
                "Disk", spec?.container.disk.map(UsageText.bytes),
                usage.map {
                    "read \(UsageText.bytes($0.read)), wrote \(UsageText.bytes($0.written))"
                }
            ),
        ]
        let columns = task.ranks == nil ? ["ASKED", "USED"] : ["ASKED PER RANK", "USED BY RANK 0"]
        var table = Table(header: ["RESOURCE"] + columns)
        for row in rows where row.asked != nil || row.used != nil {
            table.rows.append([row.name, row.asked ?? "-", row.used ?? "-"])
        }
        return table.rows.count > 1 ? table.lines : []
    }

    private static func cores(_ count: Double) -> String {
        String(format: "%g", count) + (count == 1 ? " core" : " cores")
    }

    private static func cpu(_ usage: UsageView, over runTime: Duration?) -> String {
        let total = "\(UsageText.seconds(usage.cpuSeconds)) of CPU time"
        // Omit the CPU average for a run shorter than a second: the container's startup would
        // distort it.
        guard let runTime, runTime >= .seconds(1) else { return total }
        let average = usage.cpuSeconds / (runTime / .seconds(1))
        return String(format: "%.2f cores on average, ", average) + total
    }

    private func memory(_ usage: UsageView?) -> String? {
        var parts: [String] = []
        if let stats { parts.append("\(UsageText.bytes(stats.memory)) now") }
        if let peak = usage?.memoryPeak, peak > 0 {
            parts.append("\(UsageText.bytes(peak)) at peak")
        }
        return parts.isEmpty ? nil : parts.joined(separator: ", ")
    }

    // MARK: Files

    private var files: [Field] {
        let remarks: [Field] = task.remarks.map { ("Notice", $0.message) }
        guard let files = task.spec?.files else { return remarks }
        let outputs = task.outputs
        let canCopy =
            task.state == .running || task.array != nil && task.started != nil
            || task.allOutputs.contains { $0.files != nil && $0.lost != true }
            || task.results?.completeAttempt != nil
        var texts = (outputs?.notices ?? []) + task.storedParts.losses
        if let nodes = task.unreportedNodes, task.results?.total.entries != 0 {
            texts.append("more files may be on \(nodes), out of reach when the task ended")
        }
        let notices: [Field] = texts.map { ("Notice", $0) }
        let isFromHere =
            task.spec?.localPaths?.contains(where: LocalPath(".").destination.lies) == true
        let fields: [Field] = [
            ("Download", files.download?.map(Shell.quoted).joined(separator: " ")),
            ("Outputs", outputsText), ("Removed", removalText),
            (
                "Copy with",
                canCopy ? command("cp", "\(shortID):") + (isFromHere ? "" : " results/") : nil
            ),
        ]
        let changes =
            task.spec?.localChanges == true
            ? "with changes; for the code, see 'client cp --inputs'"
            : "with no change to tracked files"
        let sent: [Field] =
            [
                ("Commit", task.spec?.localCommit.map { "\($0.prefix(12)), \(changes)" }),
                ("Files sent", files.inputs.map(UsageText.size)),
                (
                    "Edits",
                    task.spec?.sync == true
                        ? "sent while it runs, so its code may differ from the submission" : nil
                ),
            ] + (task.spec?.data ?? []).map { ("Data set", Shell.quoted($0)) }
        let variables = (task.spec?.localVariables ?? []).map(Shell.quoted)
        return sent + softwareFields + [("Variables", variables.joined(separator: " "))] + fields
            + notices + remarks
            + (missingFiles + keptFiles).flatMap(findingFields)
    }

    /// Notices about files that attempts left on their nodes instead of storing them, and about an
    /// attempt that completed while its node was cut off.
    private var keptFiles: [StoppedAttempts.Finding] {
        task.attempts.compactMap { attempt in
            let (number, outputs) = (attempt.attempt, attempt.outputs ?? [])
            guard number != task.results?.completeAttempt else {
                return .init(text: "attempt \(number) had completed, and 'cp' gives its files")
            }
            let kept = outputs.compactMap(\.kept)
            guard let first = kept.first(where: \.isThere) ?? kept.first,
                !missingFiles.contains(where: { $0.attempt == number })
            else { return nil }
            let subject =
                outputs.contains { $0.error != nil }
                ? "could not store its files; they" : "was \(attempt.shownState); its partial files"
            let more = kept.count > 1 ? ", and on \(kept.count - 1) more of its nodes" : ""
            return .init(
                text: "attempt \(number) \(subject) \(first.whereabouts)\(more)",
                attempt: first.isThere ? number : nil)
        }
    }

    private func findingFields(_ finding: StoppedAttempts.Finding) -> [Field] {
        let arguments = finding.attempt.map {
            StoppedAttempts.copyArguments(ofAttempt: $0, of: shortID)
        }
        return [("Notice", finding.text), ("  Copy", arguments.map { command("cp", $0) })]
    }

    private var softwareFields: [Field] {
        guard let software = task.spec?.software else { return [] }
        let needs = [software.architecture].compactMap { $0 } + (software.systemFiles ?? [])
        return software.folders.map {
            ("Also sent", "\(Shell.quoted($0.path)), \(UsageText.size($0.tree))")
        } + [("Node needs", needs.map(Shell.quoted).joined(separator: ", "))]
    }

    private var outputsText: String? {
        let tree = task.storedParts.total
        let results = task.results
        var size = task.isTerminal ? tree.map(UsageText.size) : nil
        if task.ranks == nil, let error = task.outputs?.error {
            return "could not be stored: \(error)"
        }
        if task.ranks == nil, task.outputs?.lost == true, let size {
            return "\(results?.absence == nil ? "lost" : "removed"): \(task.lossText) (\(size))"
        }
        if let nodes = task.unreportedNodes, results?.total.entries == 0 {
            return "unknown until node \(nodes) is back"
        }
        // An array's outputs are those of its chunks.
        if size == nil, let total = results?.total {
            size = UsageText.size(bytes: total.sizeBytes, entries: total.entries)
            if task.array == nil, results?.completeAttempt == nil {
                let knownCount = total.count - (results?.unreported?.count ?? 0)
                size? += total.checkpoints >= knownCount ? " (the last checkpoint)" : " (partial)"
            }
        }
        guard let size else { return task.isTerminal && task.array == nil ? "none" : nil }
        guard let results else { return size }
        let until = results.isAwaited ? ResultText.keptUntil(task, now: now) : nil
        return "\(size), \(results.text)" + (until.map { "; kept until \($0)" } ?? "")
    }

    /// A note that a checkpoint or chunk results were removed; `nil` if the "outputs" line already
    /// says so.
    private var removalText: String? {
        guard task.outputs?.lost != true, task.ranks == nil, let results = task.results,
            results.kept?.isThere != false,
            let removal = results.removal, let cause = results.absence
        else { return nil }
        let subject =
            task.array == nil
            ? "the last checkpoint"
            : "\(removal.count) of the chunks' \(results.total.count) results"
        return "\(subject): \(cause)"
    }

    var shortID: String { ShortID.of(task.id) }

    /// Formats a suggested `client` command line, repeating the user's `--node` option.
    func command(_ name: String, _ arguments: String...) -> String { command(name, arguments) }

    func command(_ name: String, _ arguments: [String]) -> String {
        (["client", name] + (nodeOption.map { ["--node", $0] } ?? []) + arguments)
            .map(Shell.quoted).joined(separator: " ")
    }
}

extension PauseView {
    /// When the pause began, and when it times out, in local time.
    var text: String {
        func local(_ time: String?) -> String? {
            WallTime(api: time).map { ClockZone.local.text($0) }
        }
        let end = local(until).map {
            startsOver
                ? "; starts over elsewhere at \($0), or later when a node has room"
                : "; is lost at \($0)"
        }
        return "since \(local(since) ?? since)\(end ?? "")"
    }
}
