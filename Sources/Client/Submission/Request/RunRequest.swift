package import APIClient
import Console
package import ControlAPI
import Foundation
import Model
package import Workspace

/// A task as a user asks for it, by `run`, `schedule add`, `sbatch`, `srun` or `salloc`.
///
/// Every submission passes through `checkedSpec` and `prepare`.
package struct RunRequest {
    /// The command and the task's own options, without files and parents.
    package var spec: SpecView
    /// The local files to upload, and the files to download.
    package var files = FileOptions()
    /// The tasks that the new task waits for, as the user named them.
    package var parents: [DependencyView] = []
    /// The file with an array's entries, and the selected indices (`nil` for all).
    package var entries: (path: String, isNulSeparated: Bool, picked: String?)?
    /// When the image is pulled.
    package var pull: PullPolicy?
    /// How many nodes must store the task.
    package var ack: String?
    /// The task ID, if a Slurm command chose it; Slurm's rules for variables and `{}` then apply.
    package var jobID: String?
    /// A notice to print once the request has been validated.
    package var advice: String?
    /// Notices about the values of `--grid`, and about defaults that do not apply.
    package var notices: [String] = []
    var defaults = ProjectDefaults()
    /// The text of a job's batch script.
    package var script: String?
    /// Whether `run` detaches, tags output lines, and prints array members' output in index order.
    package var (isDetached, isTagged, keepsOrder) = (false, false, false)
    /// The values of `--publish`.
    package var ports: [String] = []
    /// Where `run` writes the task's ID.
    package var idFile: String?

    /// The options that refer to local files, as typed; `client status` shows them.
    package var typedOptions: [String] = []

    /// Creates a request with default options.
    package init(command: [String]) { spec = SpecView(command: command) }

    /// The spec, validated locally by the node's rules, before any file is read.
    package func checkedSpec() throws -> SpecView {
        guard !spec.command.isEmpty || spec.image != nil else {
            throw ClientFailure(run: "specify a command, such as: client run ls -l")
        }
        guard pull == nil || spec.image != nil else {
            throw ClientFailure(run: "--pull needs an image; add --image NAME")
        }
        var spec = spec
        spec.files = try files.view(for: spec, importsFiles: parents.contains { $0.upload != nil })
        let use = PlaceholderUse(command: spec.command)
        if !isJob, spec.array != nil, spec.grid == nil {
            if entries == nil, use.isArgument || use.isInWords, !use.isOwn {
                spec.indexArgument = true
            }
            if use.isInWords { spec.replaceInWords = true }
        }
        _ = try Self.reading("--ack", ack, Quantities.ack)
        try Self.check(spec)
        if !isJob, let refusal = use.refusal(for: spec, hasEntries: entries != nil) {
            throw ClientFailure(run: refusal)
        }
        spec.dependencies = parents.nonEmpty
        // A Python executor reads each member's results by itself.
        if (try? spec.array?.array().parallelMax) == 1, files.apart == nil,
            ProcessInfo.processInfo.environment["MAGPIE_EXECUTOR"] == nil
        {
            spec.sequence = true
        }
        // A task that has only an image, a volume or a folder on its node leaves no files to pass on.
        let isBare = [spec.image, spec.rootfs, spec.workdir, spec.volumes?.first].allSatisfy {
            $0 == nil
        }
        if spec.files == nil, !isBare { spec.sequence = nil }
        return spec
    }

    /// Resolves the parent tasks, reads the array's entries, pulls the image and uploads the files.
    package func prepare(on connection: Connection, linksFolder: Bool = false) async throws -> (
        id: String, submission: FileSubmission
    ) {
        var spec = try checkedSpec()
        spec.dependencies = try await Parents.resolve(parents, connection).nonEmpty
        let api = BlobAPI(connection)
        // Read the array's entries before uploading: the program that prints the entries may also
        // be writing the files to upload.
        let list = try readEntries(into: &spec)
        try Self.check(spec)
        let use = PlaceholderUse(command: spec.command)
        Output.notice(use.hint(for: spec, hasEntries: list != nil, isJob: isJob))
        Output.notice(advice)
        warnings(about: spec).forEach(Output.notice)
        try await connection.open()
        var plan = try await RunPlan(
            spec, files, choosesVariables: !isJob, cluster: ClusterFacts(api))
        if !isJob, let answered = plan.askAboutHome(files) {
            plan = try await RunPlan(
                spec, answered, choosesVariables: !isJob, cluster: ClusterFacts(api))
        }
        plan.notices.forEach(Output.notice)
        if let project = files.project, let given = spec.dependencies {
            var steps = Steps(in: project, beside: plan.uploads, isJob: files.jobWords != nil, api)
            spec.dependencies = try await steps.expand(given)
            steps.notices.forEach(Output.notice)
            try Self.check(spec)
        }
        if let image = spec.image {
            try await connection.prepare(image: image, pull ?? .missing, arch: spec.arch)
        }
        // Create the ID first: downloads won't overwrite files edited after its timestamp.
        let id = jobID ?? TaskID.new()
        var request = SubmitRequest(id: id, spec: plan.spec, ack: ack)
        request.spec.dependencies = spec.dependencies
        if spec.checkpoint != nil, spec.nodes == nil { request.spec.checkpointOutputs = true }
        request.spec.localArch = "\(Architecture.current)"
        if !isJob, spec.files != nil || entries != nil || plan.uploads.fallbackProgram != nil {
            request.spec.localFolder = LocalPath(".").resolved
            let words =
                typedOptions + (plan.uploads.command == spec.command ? [] : ["--"] + spec.command)
            // Record the typed options only if that cannot push the spec over its size limit.
            if (words + spec.command).reduce(0, { $0 + $1.utf8.count + 8 }) < TaskSpec.sizeBytesMax
                / 8
            {
                request.spec.localOptions = words.nonEmpty
            }
        }
        var submission = FileSubmission(request, plan.uploads, files, entries: list, to: api)
        (submission.leftBehind, submission.script) = (plan.leftBehind, script)
        if linksFolder || files.project != nil {
            submission.linkFolder(logicalPath: ProcessInfo.processInfo.environment["PWD"])
        }
        try await submission.upload(caches: UploadCacheFolder())
        plan.warnings(isMentioned: use.mentions).forEach(Output.notice)
        return (id, submission)
    }

    /// Prints what the run would upload from this machine, without contacting a node.
    package func describe() async throws {
        let checked = try checkedSpec()
        var files = files
        files.clearsCache = false
        let plan = try await RunPlan(checked, files)
        (warnings(about: checked) + plan.notices).forEach(Output.notice)
        Output.lines(try plan.lines(own: spec.environment ?? []))
        plan.warnings { _ in false }.forEach(Output.notice)
    }

    /// Reads the array's entries, if any, and sets its indices from them.
    func readEntries(into spec: inout SpecView) throws -> EntryList? {
        guard let entries else { return nil }
        let list = try EntryList(path: entries.path, isNulSeparated: entries.isNulSeparated)
        let picked = try entries.picked.map { try IndexRanges($0).indices }
        for case let end? in [picked?.first, picked?.last] where end < 1 || end > list.count {
            throw InvalidInput(
                "run: --array: there is no entry \(end); --each-line gave entries 1 to \(list.count)"
            )
        }
        spec.array?.indices = entries.picked ?? "1-\(list.count)"
        return list
    }

    private var isJob: Bool { jobID != nil }

    /// Warnings about `--grid` values and hidden GPUs.
    private func warnings(about spec: SpecView) -> [String] {
        let count = LimitKind.gpus.amount(in: (try? spec.spec())?.resources ?? .zero)
        let gpus = GPUSelection(count: Int(count), isSet: isJob)
        return self.notices + [gpus.notice(for: spec, script: script)].compactMap { $0 }
    }

    private static func check(_ spec: SpecView) throws {
        do {
            _ = try spec.spec()
        } catch {
            let subject = error.field.map(RunRequest.option) ?? "the task"
            throw ClientFailure(run: "\(subject): \(error.cause)")
        }
    }

    /// Reads an option's value, when there is one; an error names the option.
    package static func reading<Given, Value>(
        _ option: String, _ given: Given?, _ read: (Given) throws(InvalidInput) -> Value
    ) throws -> Value? {
        guard let given else { return nil }
        do {
            return try read(given)
        } catch {
            throw ClientFailure(run: "\(option): \(error.cause)")
        }
    }

    /// The command-line option for a field of a submission.
    package static func option(of field: String) -> String {
        let flags = [
            "array": "--array", "array.chunk": "--chunk", "array.max_parallel": "--max-parallel",
            "array.max_failures": "--max-failures", "more_checkpoints": "--checkpoint",
        ]
        return flags[field]
            ?? TaskOption.all.first { $0.key == field }?.flag.map { "--\($0.name)" }
            ?? "the \(field)"
    }
}
