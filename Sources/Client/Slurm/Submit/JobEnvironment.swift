import Console
import ControlAPI
import Foundation
import JobRuntime
import Submission
import Workspace

/// The submitter's variables that a job gets, as selected by `--export`.
///
/// As with `client run`, a secret or a network device goes only if the user names it.
struct JobEnvironment {
    private(set) var variables: [String: String] = [:]
    /// The secrets and network devices that the job does not get.
    private(set) var withheld: [String: String] = [:]

    /// The login variables, which a job gets even with `--export=NONE`.
    private static let login = ["HOME", "USER", "LOGNAME", "SHELL"]
    /// The variables that a job inherits from a submitting job: the array index, as in Slurm.
    private static let inherited = ["SLURM_ARRAY_TASK_ID"]

    /// Selects a job's variables from the caller's (`own`), always including those in `--export`.
    ///
    /// `ALL` includes the secrets that are `named`.
    init(
        export: String?, own: [String: String], isShared: Bool, hasHostNetwork: Bool,
        softwareFolders: [String] = [], named: [String] = []
    ) {
        let list = ExportList(export ?? "ALL")
        variables = own.filter { name, _ in
            (list.takesAll || Self.login.contains(name)) && !name.isEmpty
                && (Self.inherited.contains(name)
                    || !VariableNames.withheld.contains(where: name.hasPrefix))
                && (isShared || !VariableNames.localPaths.contains(name))
        }
        if list.takesAll, !isShared, !softwareFolders.isEmpty {
            variables["PATH"] = NodeSoftware.searchPath(of: own, in: softwareFolders)
        }
        // A tool's own `--export=ALL` overrides SBATCH_EXPORT, whose names still count. So do the
        // variables that a submitting job was given.
        let allowed =
            named + (list.items + ExportList(own["SBATCH_EXPORT"] ?? "").items).map(\.name)
        withheld = variables.filter { name, value in
            let isSecret =
                VariableNames.isSecret(name, value: value)
                && !VariableNames.localPaths.contains(name)
            let isDevice = !hasHostNetwork && VariableNames.choosesNetwork(name, value)
            return (isSecret || isDevice) && !allowed.contains(name)
                && JobSite.current?.variables[name] != value
        }
        for name in withheld.keys { variables[name] = nil }
        for (name, value) in list.items { variables[name] = value ?? own[name] }
    }

    /// Names the withheld variables as `client run` would, except those that a project has `set`.
    ///
    /// - Returns: The line that names the secrets again if the job fails.
    func warn(
        of command: [String], in folder: JobFolder, as tool: SlurmTool, except set: [String] = []
    ) -> String? {
        let staying = ExportedVariables(withheldFromJob: withheld.filter { !set.contains($0.key) })
        {
            let value = Shell.quoted("ALL,\($0)")
            return (tool == .sbatch ? "set SBATCH_EXPORT=\(value), or " : "")
                + "add: --export=\(value)"
        }
        let project = folder.project ?? Project(around: folder.path)
        for line in staying.notices(in: project, for: command) {
            SlurmTool.tellUser(Array("\(tool): \(TerminalText.escaped(line))\n".utf8))
        }
        return staying.secretsText
    }

    /// This process's variables that are valid UTF-8.
    ///
    /// Inside a job, it omits the variables that Magpie set, since a new job gets its own thread
    /// counts and nodes.
    static func ofProcess(warningAs tool: SlurmTool) -> [String: String] {
        let job = JobSite.current?.variables
        let exported = Set((job?[.exported] ?? "").fields(separatedBy: ",")).union(
            VariableNames.localPaths + inherited)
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
