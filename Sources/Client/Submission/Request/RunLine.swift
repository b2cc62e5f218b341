import Console
package import ControlAPI
package import Model
import Workspace

/// The command line that resubmits a displayed task.
///
/// Variables whose values are hidden are taken from the shell that runs the line.
package struct RunLine {
    /// The arguments of the equivalent `client run` command, unquoted.
    package var words: [String] {
        invocation + (command.first?.hasPrefix("-") == true ? ["--"] : []) + command
    }
    private let invocation, command: [String]
    /// The folder to run the line in; `nil` for the current folder.
    private let folder: String?

    /// The default spec, used to recognize unset limits if a node doesn't report `unnamed_limits`.
    private static let defaults = SpecView(TaskSpec(command: []))

    /// Builds the `client run` line for a spec; with `member`, for that array member alone.
    package init(_ spec: SpecView, member: MemberView? = nil, adding options: [String] = []) {
        var (words, shown) = (["client", "run"] + options, RunLine.withoutImpliedValues(spec))
        let typed = spec.localOptions?.prefix { $0 != "--" }
        let names = (shown.environment ?? []).filter { $0.keyAndValue == nil }.distinct
        // Skip the variables that the client sets itself when it sends installed folders.
        let missingVariables = names.filter { name in
            EnvironmentVariables.own(name) == nil
                && ![
                    "CONDA_", "MAMBA_", "UV_", "VIRTUAL_ENV", "R_LIBS", "MATPLOTLIBRC",
                    "PYTHONUSERBASE",
                ].contains(where: name.hasPrefix)
        }
        if let typed {
            (shown.environment, shown.workdir, shown.checkpoint) = (
                missingVariables.filter { !typed.contains($0) }.nonEmpty, nil, nil
            )
        }
        let defaults = RunLine.withoutImpliedValues(RunLine.defaults)
        for option in TaskOption.all {
            let arguments = option.arguments(shown)
            if arguments != option.arguments(defaults) { words += arguments }
        }
        words += typed.map(Array.init) ?? RunLine.fileArguments(of: spec)
        if let array = member.map({ ArrayView(indices: "\($0.index)") }) ?? spec.array {
            let hasEntries = spec.grid == nil && (member?.entry != nil || array.entries != nil)
            words += RunLine.arguments(for: array, hasEntries: hasEntries && typed == nil)
        }
        let isBelowTop = spec.resultFolder != spec.localFolder && spec.localFolder != nil
        invocation =
            words
            + (spec.dependencies ?? []).flatMap {
                RunLine.arguments(for: $0, isBelowTop: isBelowTop)
            }
        command = spec.typedCommand
        folder = spec.localFolder == LocalPath(".").resolved ? nil : spec.localFolder
    }

    /// The line, quoted for a shell.
    package var text: String { Shell.line(words) }

    /// The quoted line, with a `cd` if needed.
    package var textFromHere: String {
        folder.map { "(cd \(Shell.quoted($0)) && \(text))" } ?? text
    }

    /// The hint for a task whose command is written for a shell.
    static func shellHint(for task: TaskView) -> String? {
        let start =
            TypedCommand.current?.start
            ?? Shell.line(RunLine(task.spec ?? defaults, member: task.member).invocation)
        return ShellHint.text(for: task.command, invocation: start)
    }

    /// Reconstructs the file options of a task whose client did not record them.
    private static func fileArguments(of spec: SpecView) -> [String] {
        var words = (spec.moreCheckpoints ?? []).flatMap { ["--checkpoint", $0] }
        let isHere = spec.delete == true || spec.sync == true || spec.localPaths != nil
        if isHere { words.append("--here") }
        if var files = spec.files {
            if isHere { files.inputs = nil }
            let isImplied =
                spec.software != nil || spec.checkpoint != nil || isHere
                || spec.dependencies?.contains { $0.upload != nil } == true || spec.data != nil
            words += arguments(for: files, isImplied: isImplied)
        }
        return words + (spec.software.map(arguments) ?? [])
    }

    /// The upload and download options, with a placeholder for the unknown local paths.
    private static func arguments(for files: FilesView, isImplied: Bool) -> [String] {
        // An uploaded program needs no option: the command names it.
        guard files.program == nil else { return [] }
        let downloads = (files.download ?? []).flatMap {
            $0.hasPrefix("-") ? ["--download=\($0)"] : ["--download", $0]
        }
        let hasUpload = files.inputs != nil || downloads.isEmpty && !isImplied
        return (hasUpload ? ["--upload", "<uploaded files>"] : []) + downloads
    }

    /// The `--with` options for the installed folders on `PATH`; other installed folders are sent
    /// automatically.
    private static func arguments(for software: SoftwareView) -> [String] {
        let links = software.links ?? []
        let named = (software.searchPath ?? []).compactMap { directory in
            let folder = directory.hasSuffix("/bin") ? LocalPath(directory).parent.path : directory
            let isNamed = software.folders.contains {
                $0.path == folder || directory != folder && folder.lies(in: $0.path)
            }
            return isNamed && folder != SoftwarePlan.uvPlace ? folder : nil
        }
        return named.flatMap { folder -> [String] in
            // For a folder in /work, find its local path from the symlink to it.
            guard folder.lies(in: TaskFiles.directory),
                let link = links.first(where: { folder.lies(in: $0.target) })
            else { return ["--with", folder] }
            let local = "\(link.path)/\(LocalPath(folder).below(link.target))"
            return ["--with", LocalPath(local).normalized]
        }
    }

    private static func arguments(for array: ArrayView, hasEntries: Bool) -> [String] {
        let defaults = ArraySpec.defaults
        let limits = [
            ("--chunk", array.chunk, defaults.chunkSize),
            ("--max-parallel", array.maxParallel, defaults.parallelMax),
            ("--max-failures", array.maxFailures, defaults.failuresMax),
        ]
        var words = ["--array", array.indices]
        if hasEntries { words += ["--each-line", "<entries>"] }
        for case (let flag, let value?, let usual) in limits where value != usual {
            words += [flag, "\(value)"]
        }
        return words
    }

    private static func arguments(for dependency: DependencyView, isBelowTop: Bool) -> [String] {
        let condition = dependency.condition ?? "success"
        let wait = [condition == "success" ? "--after" : "--after-\(condition)", dependency.task]
        guard let path = dependency.upload else { return wait }
        return (condition == "success" ? [] : wait)
            + [
                "--upload-from",
                dependency.task + (path.isEmpty ? "" : ":\(isBelowTop ? "/work/" : "")\(path)"),
            ]
    }

    /// Removes the values that a node filled into the spec, leaving those that the user set.
    private static func withoutImpliedValues(_ spec: SpecView) -> SpecView {
        var spec = spec
        // Tasks stored by 0.1.0 lack `unnamedLimits`: if CPUs, memory and PIDs are all default,
        // assume the user set none.
        let areDefaults =
            (spec.cpus, spec.memory, spec.pids) == (defaults.cpus, defaults.memory, defaults.pids)
        let unnamed = spec.unnamedLimits ?? (areDefaults ? ["cpus", "memory", "pids"] : [])
        if unnamed.contains("cpus") { spec.cpus = nil }
        if unnamed.contains("memory") { spec.memory = nil }
        if unnamed.contains("pids") { spec.pids = nil }
        if spec.checkpointEverySeconds == CheckpointSpec.intervalDefault.seconds {
            spec.checkpointEverySeconds = nil
        }
        if spec.nodes != nil { spec.container.network = defaults.container.network }
        // Drop the variables that `--here` and `--with` set themselves.
        let chosen = (spec.localVariables ?? []).compactMap { $0.keyAndValue?.key }
        spec.environment?.removeAll { chosen.contains($0.keyAndValue?.key ?? $0) }
        // Omit `--on-partition pause`, the default. Keep `rerun`, even though it may just be the
        // default of the older release that accepted the task.
        if spec.onPartition == "pause" { spec.onPartition = defaults.onPartition }
        // `-i` implies `--restart never`.
        if spec.stdin == true { spec.restart = nil }
        return spec
    }
}

extension ArraySpec {
    /// An array with the default limits.
    package static let defaults = ArraySpec(indices: MemberIndices(1...1))
}
