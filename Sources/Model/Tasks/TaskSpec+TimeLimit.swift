/// A task's time limit, whichever program enforces it.
///
/// Usually the node does. `magpie-chunk` times the members of a chunk, and the supervisor times a
/// Slurm job that may requeue itself (`Docs/Internals/Decisions/0123`).
extension TaskSpec {
    /// The file in which a container's own timer finds the limit in force, in milliseconds; 0 for
    /// none.
    package static let timeLimitFile = "/dev/.magpie-time-limit"
    /// Extra time in a chunk's timeout, on top of its members' timeouts and grace periods.
    package static let chunkTimeoutMargin: Duration = .seconds(10)

    /// The exit code of a Slurm job that its supervisor has stopped at its time limit.
    package static let jobTimeoutCode: Int32 = 191

    /// The variables that `JobSetting` defines, and the label that `squeue` shows.
    private static let (jobLimit, jobWarning, jobRequeues, jobMinutes) = (
        "MAGPIE_SLURM_LIMIT", "MAGPIE_SLURM_WARNING", "MAGPIE_SLURM_REQUEUES", "slurm.minutes"
    )

    /// How long the task, or each of its array members, may run; `nil` for no limit.
    package var timeLimit: Duration? {
        get { chunk?.memberTimeout ?? timeout ?? (timesItself ? jobTimeLimit : nil) }
        set {
            if isJob { setJobTimeLimit(newValue) }
            setMemberTimeout(timesItself ? nil : newValue)
        }
    }

    /// Whether this is a Slurm job that starts its time limit over each time it requeues itself.
    package var timesItself: Bool { isJob && environment.value(of: Self.jobRequeues) != nil }

    /// Whether a program in the container acts on the time limit, and must learn of a new one.
    package var hasTimerInside: Bool {
        chunk?.hasSeveralMembers == true || timesItself
            || isJob && environment.value(of: Self.jobWarning) != nil
    }

    /// Sets the timeout of the task, or of each member of a chunk with several.
    package mutating func setMemberTimeout(_ limit: Duration?) {
        timeout = limit
        guard var chunk, chunk.hasSeveralMembers else { return }
        chunk.memberTimeout = limit
        arrayRole = .chunk(chunk)
        guard let limit else { return }
        let total = (limit + grace) * chunk.indices.count + Self.chunkTimeoutMargin
        // Cap at a century: sums of times must fit 64 bits.
        timeout = max(min(total, .seconds(100 * 365 * 86_400)), limit)
    }

    /// Whether this is a Slurm job under the shell program of 0.3.0, whose timers cannot change.
    package var isReleasedJob: Bool {
        command.count > 3 && command[3] == TaskClient.supervisorName && command[1] == "-pc"
    }

    private var isJob: Bool { isSupervisedJob || isReleasedJob }

    private var jobTimeLimit: Duration? {
        environment.value(of: Self.jobLimit).flatMap { UInt32($0) }.map { .seconds($0) }
    }

    private mutating func setJobTimeLimit(_ limit: Duration?) {
        let seconds = limit.map { Int($0.seconds.rounded(.up)) }
        // The warning of `--signal` keeps its distance from the end.
        let warning = environment.value(of: Self.jobWarning)?.split(separator: "@") ?? []
        if warning.count == 2, let delay = Int32(warning[1]), let former = jobTimeLimit {
            let lead = Int(former.seconds) - Int(delay)
            environment.set(
                Self.jobWarning, to: seconds.map { "\(warning[0])@\(max($0 - lead, 1))" })
        }
        environment.set(Self.jobLimit, to: seconds?.description)
        labels.set(Self.jobMinutes, to: seconds.map { "\(($0 + 59) / 60)" })
    }
}

extension [String] {
    /// The value of the last `KEY=VALUE` setting with this key.
    fileprivate func value(of key: String) -> Substring? {
        let start = key + "="
        return last { $0.hasPrefix(start) }?.dropFirst(start.count)
    }

    fileprivate mutating func set(_ key: String, to value: String?) {
        let start = key + "="
        removeAll { $0.hasPrefix(start) }
        if let value { append(start + value) }
    }
}
