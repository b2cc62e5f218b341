import Glibc

/// The shell variables that are not passed to a job or a project's task by default.
package enum VariableNames {
    /// Prefixes of variables that describe another job or its devices, or hold cluster tokens.
    package static let withheld =
        [
            "MAGPIE_", "SLURMD_", "CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES",
            "ROCR_VISIBLE_DEVICES", "PMI_FD", "PMI_RANK", "PMI_SIZE",
        ] + slurmNames.split(whereSeparator: \.isWhitespace).map { "SLURM_\($0)" }
    private static let slurmNames = """
        ARRAY_ CLUSTER_NAME CONF CPU GPU GTIDS JOB JWT LAUNCH_ LOCALID MEM_ NNODES NODE NPROCS NTASKS OPEN_MODE
        OVERCOMMIT PROCID RESTART_COUNT SRUN_ STEP SUBMIT_ TASK
        """
    /// Variables with local paths, which only a job in a shared folder can use.
    package static let localPaths: Set = [
        "HOME", "PATH", "PWD", "OLDPWD", "TMPDIR", "VIRTUAL_ENV", "CONDA_PREFIX", "LD_PRELOAD",
        "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_RUNTIME_DIR", "BASH_ENV",
    ]
    private static let secretWords: Set<Substring> = [
        "AUTH", "COOKIE", "DSN", "JWT", "KEY", "PASS", "PAT", "PWD", "WEBHOOK",
    ]
    private static let secretEndings = [
        "APIKEY", "CREDENTIAL", "CREDENTIALS", "PASSPHRASE", "PASSWD", "PASSWORD", "SECRET",
        "SSHPASS", "TOKEN",
    ]

    private static let secretParts = [
        "accountkey=", "api_key=", "apikey=", "password=", "private key", "pwd=", "secret=",
        "token=",
    ]

    /// Prefixes and suffixes of the variables that select a library's network device.
    private static let networkLibraries = """
        CCL FI GLOO HCCL HOROVOD HYDRA I_MPI MPICH MPIR_CVAR MV2 NCCL NVSHMEM OMPI_MCA PMIX_MCA PRTE_MCA RCCL
        TP UCX
        """.split(whereSeparator: \.isWhitespace).map { "\($0)_" }
    private static let networkEndings = [
        "_HCA", "_HCA_LIST", "_IF_EXCLUDE", "_IF_INCLUDE", "_IFACE", "_IFNAME", "_NET_DEVICES",
    ]

    /// Whether a variable selects a local network device that tasks may lack.
    package static func choosesNetwork(_ name: String, _ value: String) -> Bool {
        networkLibraries.contains(where: name.hasPrefix)
            && networkEndings.contains(where: name.uppercased().hasSuffix)
            && !["", "lo", "=lo", "all"].contains(value)
    }

    /// Whether a variable's name or value suggests a secret, such as a URL with a password.
    package static func isSecret(_ name: String, value: String) -> Bool {
        let host = value.firstRange(of: "://").map { value[$0.upperBound...].prefix { $0 != "/" } }
        let lower = value.lowercased()
        return host?.contains("@") == true || secretParts.contains { strstr(lower, $0) != nil }
            || ["BW_SESSION", "OP_SESSION"].contains(where: name.hasPrefix)
            || name.uppercased().split { !$0.isLetter }.contains {
                secretWords.contains($0) || secretEndings.contains(where: $0.hasSuffix)
            }
    }
}
