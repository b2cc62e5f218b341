import Console
import ControlAPI
import Glibc
import OperatingSystem

/// The variables that are set by activating a conda environment.
///
/// The activation scripts run locally with almost no variables, so that a node needs no shell and
/// nothing from the user's session leaks into the task.
struct CondaActivation {
    private(set) var variables: [String: String]
    /// The directories that conda's activation scripts add to `PATH`.
    private(set) var searchPath: [String] = []

    /// Prints the environment before and after activation; an empty entry ends each list.
    private static let script = #"""
        env -0; printf '\0'
        for magpie_script in "$CONDA_PREFIX"/etc/conda/activate.d/*.sh; do
            . "$magpie_script" >&2
        done
        /usr/bin/env -0; printf '\0'
        """#
    private static let shellVariables: Set = ["_", "OLDPWD", "PWD", "SHLVL"]

    /// Activates the environment at `prefix`; calls `warn` for anything that the task will lack.
    init(of prefix: String, home: String?, warn: (String) -> Void) {
        variables = InstallRecords.variables(of: prefix)
        variables["CONDA_PREFIX"] = prefix
        variables["CONDA_DEFAULT_ENV"] = LocalPath(prefix).name
        let folder = "\(prefix)/etc/conda/activate.d"
        guard LocalPath(folder).entries.contains(where: { $0.hasSuffix(".sh") }) else { return }
        let ownPath = ["\(prefix)/bin", "/usr/bin", "/bin"]
        var start = variables
        (start["PATH"], start["HOME"]) = (ownPath.joined(separator: ":"), home)
        let shell = access("/bin/bash", X_OK) == 0 ? ["/bin/bash", "--norc"] : ["/bin/sh"]
        let run = try? ProgramResult(running: shell + ["-c", Self.script], environment: start)
        let lists = (run?.output ?? []).split(separator: 0, omittingEmptySubsequences: false)
            .split(whereSeparator: \.isEmpty)
        guard lists.count == 2 else {
            warn(
                "the scripts in \(folder) failed (\(run?.errors.last ?? "no message")), so the "
                    + "task lacks their variables; set those with --env")
            return
        }
        for entry in lists[1] where !lists[0].contains(entry) {
            guard let (key, value) = String(validating: entry, as: UTF8.self)?.keyAndValue else {
                warn("a variable from \(folder) is not UTF-8, so the task lacks it")
                continue
            }
            if key == "PATH" {
                searchPath = value.fields(separatedBy: ":").filter {
                    $0.isAbsolutePath && !ownPath.contains($0)
                }
            } else if !Self.shellVariables.contains(key) {
                variables[key] = value
            }
        }
    }
}
