import Console
import ControlAPI
import Foundation
import JobRuntime
import Submission

/// The submitter's variables that a job gets, by `--export`.
struct JobEnvironment {
    private(set) var variables: [String: String] = [:]

    /// What even `--export=NONE` gives a job, as a login does.
    private static let login = ["HOME", "USER", "LOGNAME", "SHELL"]
    /// Beginnings of names that describe another job or its devices, or hold the cluster's tokens.
    private static let withheld =
        [
            "MAGPIE_", "SLURMD_", "CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES",
            "ROCR_VISIBLE_DEVICES", "PMI_FD", "PMI_RANK", "PMI_SIZE",
        ] + slurmNames.split(whereSeparator: \.isWhitespace).map { "SLURM_\($0)" }
    private static let slurmNames = """
        ARRAY_ CLUSTER_NAME CONF CPU GPU GTIDS JOB JWT LAUNCH_ LOCALID MEM_ NNODES NODE NPROCS NTASKS OPEN_MODE
        OVERCOMMIT PROCID RESTART_COUNT SRUN_ STEP SUBMIT_ TASK
        """
    /// As in Slurm, a job that a member of an array submits can read that member's index.
    private static let inherited = ["SLURM_ARRAY_TASK_ID"]
    /// Variables with paths of this machine, which a job outside the shared folders does not have.
    private static let localPaths: Set = [
        "HOME", "PATH", "PWD", "OLDPWD", "TMPDIR", "VIRTUAL_ENV", "CONDA_PREFIX", "LD_PRELOAD",
        "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_RUNTIME_DIR", "BASH_ENV",
    ]

    /// Chooses among the `own` variables; one that the option names always goes along.
    init(export: String?, own: [String: String], isShared: Bool) {
        let list = ExportList(export ?? "ALL")
        variables = own.filter { name, _ in
            (list.takesAll || Self.login.contains(name)) && !name.isEmpty
                && (Self.inherited.contains(name) || !Self.withheld.contains(where: name.hasPrefix))
                && (isShared || !Self.localPaths.contains(name))
        }
        for (name, value) in list.items { variables[name] = value ?? own[name] }
    }

    /// The variables of this process that are text.
    ///
    /// In a job, those that Magpie has set are left out: a new job has its own threads and nodes.
    static func ofProcess(warningAs tool: SlurmTool) -> [String: String] {
        let job = JobSite.current?.variables
        let exported = Set((job?[.exported] ?? "").fields(separatedBy: ",")).union(
            localPaths + inherited)
        let all = ProcessInfo.processInfo.environment.filter {
            exported.contains($0.key) || job?[$0.key] != $0.value
        }
        let others = all.keys.filter {
            EnvironmentVariables.own($0).flatMap { String(validating: $0, as: UTF8.self) } == nil
        }
        for name in others.sorted() {
            Output.error("\(tool): warning: \(name) is not UTF-8, so not exported")
        }
        return all.filter { !others.contains($0.key) }
    }
}
