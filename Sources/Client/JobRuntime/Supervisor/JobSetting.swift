/// Settings for a job's supervisor, passed as variables because command lines are public.
package enum JobSetting: String, CaseIterable {
    /// The job's number of CPUs and of GPUs per node.
    case cpus, gpus
    /// What the supervisor runs, as a `JobMode`.
    case mode
    /// The batch script, encoded by `JobScript.escaped`.
    case script
    case output, error, input
    /// The time limit in seconds.
    case limit
    /// Slurm's `--signal` as `REQUEST@SECONDS`: the `JobSignal` to send, and its delay after the
    /// job's start.
    case warning
    /// How many times the job may requeue itself.
    ///
    /// If this is above 0, the time limit is enforced by the supervisor, not by the node.
    case requeues
    /// The job's umask, in octal.
    case umask
    /// The job's encoded `SoftLimits`.
    case ulimits
    /// The comma-separated names of the variables that the submitter set.
    case exported
    /// The line that names the submitter's secrets which the job lacks; it is shown if the job fails.
    case withheld
    /// Set by the supervisor: when the last requeue was, in milliseconds since 1970.
    case requeued
    /// The step's number, which `srun` sets for its tasks.
    case step
    /// Set by `salloc` for its shell: the job's number.
    case allocation
    /// Set by the node: a warning for the job's error file.
    case notice
    /// Set by the node: a warning about files that an earlier attempt wrote, and this one lacks.
    case missing

    /// The settings hidden from the job's own processes.
    static let forSupervisor: [JobSetting] = [
        .mode, .script, .output, .error, .input, .limit, .warning, .umask, .ulimits, .notice,
        .missing, .withheld,
    ]

    /// The variable's name.
    package var name: String { "MAGPIE_SLURM_\(rawValue.uppercased())" }
}

/// What a job's supervisor runs.
package enum JobMode: String {
    case script
    /// The job runs a single `srun` step.
    case step
    /// The job runs an interactive command, attached to the user's terminal.
    case terminal
    /// No command: the steps come from `srun` outside the job.
    case allocation
}

extension Variables {
    /// A variable's value as text.
    package subscript(setting: JobSetting) -> String? {
        get { self[setting.name] }
        set { self[setting.name] = newValue }
    }

    func number(_ setting: JobSetting) -> Int? { number(setting.name) }
}
