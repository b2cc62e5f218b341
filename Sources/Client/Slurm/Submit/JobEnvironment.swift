import Console
import ControlAPI
import Foundation
import JobRuntime
import Submission
import Workspace

/// The submitter's variables that a job gets, as selected by `--export`.
struct JobEnvironment {
    private(set) var variables: [String: String] = [:]
    /// A notice about the variables that are withheld because they name a network device.
    private(set) var notice: String?

    /// The login variables, which a job gets even with `--export=NONE`.
    private static let login = ["HOME", "USER", "LOGNAME", "SHELL"]
    /// The variables that a job inherits from a submitting job: the array index, as in Slurm.
    private static let inherited = ["SLURM_ARRAY_TASK_ID"]

    /// Selects a job's variables from the caller's (`own`), always including those in `--export`.
    init(
        export: String?, own: [String: String], isShared: Bool, hasHostNetwork: Bool,
        softwareFolders: [String] = []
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
        let devices = variables.filter { !hasHostNetwork && VariableNames.choosesNetwork($0, $1) }
        for name in devices.keys { variables[name] = nil }
        for (name, value) in list.items { variables[name] = value ?? own[name] }
        let staying = devices.keys.filter { variables[$0] == nil }.sorted()
        notice = staying.first.map {
            "variables that stay here: \(staying.joined(separator: ", ")) (the job lacks this "
                + "machine's network devices); to send one, add: --export=ALL,\($0)"
        }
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
