import Model

/// Environment defaults for `mpirun` and `torchrun`, which assume they have the whole node.
enum LauncherDefaults {
    /// The options that set the number of processes, for `mpirun` and for `torchrun`.
    private static let mpiOptions = ["-np", "--np", "-n", "--n", "-c"]
    private static let torchOptions = ["--nproc-per-node", "--nproc_per_node"]

    /// Default environment variables, which the task's own override.
    static func settings(for spec: TaskSpec) -> [String] {
        let always = [
            "OMPI_ALLOW_RUN_AS_ROOT=1", "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1",
            // Disable pinning, or every task would bind to its node's first cores.
            "OMPI_MCA_hwloc_base_binding_policy=none", "PRTE_MCA_hwloc_default_binding_policy=none",
            "I_MPI_PIN=0",
        ]
        // With `--launcher`, the MPI hostfile already sets each node's slot count.
        guard let cores = spec.namedCoreCount, spec.ranks?.hasLauncher != true else {
            return always
        }
        return always + [
            "OMPI_MCA_orte_set_default_slots=\(cores)", "PRTE_MCA_prte_set_default_slots=\(cores)",
            // Allow more processes than slots, so commands written for larger machines still run.
            "OMPI_MCA_rmaps_base_oversubscribe=1",
            "PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe",
        ]
    }

    /// How many processes a launcher such as `torchrun` starts on `cores`; 1 without a launcher.
    static func processCount(of spec: TaskSpec, cores: Int) -> Int {
        for (index, word) in spec.command.enumerated() {
            let rest = spec.command[index...]
            switch Files.components(word).last {
            case "mpirun", "mpiexec":
                return value(of: mpiOptions, in: rest).flatMap { Int($0) } ?? cores
            case "torchrun", "torch.distributed.run":
                guard let count = value(of: torchOptions, in: rest) else { return 1 }
                let gpus = Int(LimitKind.gpus.amount(in: spec.resources))
                return Int(count) ?? (gpus > 0 && count != "cpu" ? gpus : cores)
            default: continue
            }
        }
        return 1
    }

    private static func value(of options: [String], in words: ArraySlice<String>) -> Substring? {
        let parts = words.lazy.flatMap { $0.split(separator: "=", maxSplits: 1) }
        return parts.drop { !options.contains(String($0)) }.dropFirst().first
    }
}

extension TaskSpec {
    /// The task's `--cpus`, rounded up; `nil` if it has no CPU limit.
    var namedCoreCount: Int? {
        unnamedLimits.contains(.cpu) ? nil : max(1, (Int(resources.cpuMillis) + 999) / 1_000)
    }
}
