package import Console

/// The names under which the client behaves as one of Slurm's commands.
///
/// These commands do not use the client's argument parser: scripts rely on the rules of
/// `getopt_long`, and on Slurm's exit codes.
package enum SlurmTool: String, CaseIterable {
    case sbatch, srun, salloc, squeue, sacct, scancel, sinfo, scontrol, sacctmgr, sshare
}

extension ClientFailure {
    /// The exit code of `sbatch` and `srun` for an invalid option; other Slurm commands use 1.
    package static let slurmUsageCode: Int32 = 255

    /// A mistake in the options of one of Slurm's commands.
    package init(slurmUsage cause: String) { self.init(cause, code: Self.slurmUsageCode) }
}
