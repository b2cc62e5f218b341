import Console
import ControlAPI
import Model
import Workspace

/// The command line that submits a task like one that is shown.
///
/// Values of the environment are not shown: where they are missing, the line takes them from where it is run.
struct RunLine {
    /// Its words, before a shell reads them.
    private(set) var words = ["client", "run"]

    /// The defaults, as a node that does not send `unnamed_limits` shows them.
    private static let defaults = SpecView(TaskSpec(command: []))

    /// Makes the line; for a member of an array, it runs that member alone.
    init(_ spec: SpecView, member: MemberView? = nil) {
        let shown = RunLine.withoutImpliedValues(spec)
        let defaults = RunLine.withoutImpliedValues(RunLine.defaults)
        for option in TaskOption.all {
            let arguments = option.arguments(shown)
            if arguments != option.arguments(defaults) { words += arguments }
        }
        words += (spec.moreCheckpoints ?? []).flatMap { ["--checkpoint", $0] }
        let dependencies = spec.dependencies ?? []
        if spec.delete == true { words.append("--here") }
        if var files = spec.files {
            if spec.delete == true { files.inputs = nil }
            let isImplied =
                spec.software != nil || spec.checkpoint != nil || spec.delete == true
                || dependencies.contains { $0.upload != nil }
            words += RunLine.arguments(for: files, isImplied: isImplied)
        }
        if let software = spec.software { words += RunLine.arguments(for: software) }
        if let member {
            words += RunLine.arguments(
                for: ArrayView(indices: "\(member.index)"), hasEntries: member.entry != nil)
        } else if let array = spec.array {
            words += RunLine.arguments(for: array, hasEntries: array.entries != nil)
        }
        words += dependencies.flatMap(RunLine.arguments)
        if spec.command.first?.hasPrefix("-") == true { words.append("--") }
        words += spec.command
    }

    /// The line as a shell takes it.
    var text: String { Shell.line(words) }

    /// The local paths of an upload are not recorded, so a placeholder stands for them.
    private static func arguments(for files: FilesView, isImplied: Bool) -> [String] {
        // The command itself names a program that was sent along.
        guard files.program == nil else { return [] }
        let downloads = (files.download ?? []).flatMap {
            $0.hasPrefix("-") ? ["--download=\($0)"] : ["--download", $0]
        }
        let hasUpload = files.inputs != nil || downloads.isEmpty && !isImplied
        return (hasUpload ? ["--upload", "<uploaded files>"] : []) + downloads
    }

    /// The folders that were named are on `PATH`, and bring the others along.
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
            // In /work, a link leads from the local path.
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

    private static func arguments(for dependency: DependencyView) -> [String] {
        let condition = dependency.condition ?? "success"
        let wait = [condition == "success" ? "--after" : "--after-\(condition)", dependency.task]
        guard let path = dependency.upload else { return wait }
        return (condition == "success" ? [] : wait)
            + ["--upload-from", dependency.task + (path.isEmpty ? "" : ":\(path)")]
    }

    /// Removes the values that a node shows although the user did not set them.
    private static func withoutImpliedValues(_ spec: SpecView) -> SpecView {
        var spec = spec
        // An older node does not say which limits were set; three default values mean that none was.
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
        // `--here` and `--with` choose these again.
        let chosen = (spec.localVariables ?? []).compactMap { $0.keyAndValue?.key }
        spec.environment?.removeAll { chosen.contains($0.keyAndValue?.key ?? $0) }
        // A task has `rerun` also if it is older than the policy `pause`.
        if spec.onPartition == "pause" { spec.onPartition = defaults.onPartition }
        // `-i` implies `--restart never`.
        if spec.stdin == true { spec.restart = nil }
        return spec
    }
}
