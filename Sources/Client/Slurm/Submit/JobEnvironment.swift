import ControlAPI
import Foundation
import Glibc

/// The submitter's variables that a job gets, by `--export`.
struct JobEnvironment {
    private(set) var variables: [String: String] = [:]

    /// What even `--export=NONE` gives a job, as a login does.
    private static let login = ["HOME", "USER", "LOGNAME", "SHELL"]
    /// Beginnings of names that describe another job or its devices, or hold the cluster's tokens.
    private static let withheld = [
        "MAGPIE_", "SLURM_", "SLURMD_", "CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES",
        "ROCR_VISIBLE_DEVICES",
    ]
    /// Variables with paths of this machine, which a job outside the shared folders does not have.
    private static let localPaths: Set = [
        "HOME", "PATH", "PWD", "OLDPWD", "TMPDIR", "VIRTUAL_ENV", "CONDA_PREFIX", "LD_PRELOAD",
        "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_RUNTIME_DIR", "BASH_ENV",
    ]

    /// Chooses among the `own` variables; one that the option names always goes along.
    init(export: String?, own: [String: String], isShared: Bool) {
        var items = (export ?? "ALL").fields(separatedBy: ",").filter { !$0.isEmpty }
        let takesAll = items.contains { $0.uppercased() == "ALL" }
        items.removeAll { ["ALL", "NONE", "NIL"].contains($0.uppercased()) }
        variables = own.filter { name, _ in
            (takesAll || Self.login.contains(name)) && !name.isEmpty
                && !Self.withheld.contains(where: name.hasPrefix)
                && (isShared || !Self.localPaths.contains(name))
        }
        for item in items {
            variables[item.keyAndValue?.key ?? item] = item.keyAndValue?.value ?? own[item]
        }
    }

    /// The variables of this process that are text, and the names of the others.
    static func ofProcess() -> (variables: [String: String], others: [String]) {
        let all = ProcessInfo.processInfo.environment
        let others = all.keys.filter {
            EnvironmentVariables.own($0).flatMap { String(validating: $0, as: UTF8.self) } == nil
        }
        return (all.filter { !others.contains($0.key) }, others.sorted())
    }
}
