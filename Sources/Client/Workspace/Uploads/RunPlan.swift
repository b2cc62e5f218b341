import Console
package import ControlAPI
import FileTrees
import Foundation
import Model

/// All that a run takes from this machine: its files, its installed folders and its shell's variables.
package struct RunPlan {
    /// The spec with the command and the variables; it has no trees yet.
    package private(set) var spec: SpecView
    /// The files and installed folders.
    package private(set) var uploads: UploadPlan
    /// Suggests which files to send if the task fails.
    package private(set) var leftBehind: LeftBehind
    /// In a project, the exported variables that are sent or withheld.
    private(set) var variables: ExportedVariables?
    private var arguments: ArgumentPaths?
    /// The notices to print.
    package private(set) var notices: [String] = []

    /// How many symlinks pointing outside the project are listed.
    private static let linksShownMax = 20

    /// Plans a run from the absolute `folder`.
    ///
    /// - Parameters:
    ///   - given: The spec from the options.
    ///   - files: The file options.
    ///   - folder: The current folder.
    ///   - variables: The shell's variables.
    ///   - choosesVariables: Whether to send shell variables; a Slurm job has its own rules.
    ///   - refusal: Says why the cluster cannot mount installed folders.
    ///   - nodes: Lists the nodes; most runs need not ask.
    /// - Throws: `ClientFailure`, `InvalidInput` or `FileTreeError` for what cannot be sent.
    package init(
        _ given: SpecView, _ files: FileOptions, in folder: String = ".",
        variables: [String: String] = ProcessInfo.processInfo.environment,
        choosesVariables: Bool = true, refusal: () async throws -> String? = { nil },
        nodes: () async -> [NodeView] = { [] }
    ) async throws {
        let real = LocalPath(folder).resolved ?? "/"
        let hasOwnRoot = given.image != nil || given.rootfs != nil
        var (spec, shell, added, notices) = (given, variables, [String](), [String]())
        if files.here, !files.withoutEnv, !hasOwnRoot,
            let runner = try ProjectRunner(given.command, in: real, variables: variables)
        {
            (spec.command, shell, added) = (runner.command, runner.variables, runner.settings)
            notices.append(runner.notice)
        }
        let choice = try SoftwareChoice(files, for: spec, in: real, variables: shell)
        var software = try Self.software(for: choice, spec.command, isNamed: files.namesSoftware)
        // On an older cluster, run without the folders unless the user asked for them.
        if let first = software?.folders.first, let refusal = try await refusal() {
            guard !files.namesSoftware else {
                var failure = ClientFailure(refusal, code: 125)
                failure.consequence = "no task was submitted"
                throw failure
            }
            notices.append("the environment \(first.path) is not sent: \(refusal)")
            software = nil
        }
        uploads = try UploadPlan(files, for: spec, beside: software, in: folder)
        uploads.omittedEnvironment = choice.omitted
        leftBehind = LeftBehind(
            plan: uploads, folder: real, variables: shell, hasFiles: given.files != nil)
        // Later settings override earlier ones.
        var environment = added + (software?.variables ?? []) + (given.environment ?? [])
        if files.here || files.namesSoftware {
            spec.localHome = shell["HOME"].flatMap { LocalPath($0).resolved }
            if !hasOwnRoot, choosesVariables {
                let chosen = ShellVariables(
                    of: shell, in: real, for: spec, project: choice.project, software: software,
                    except: Set(environment.compactMap { $0.keyAndValue?.key }))
                environment = chosen.settings + environment
                spec.localVariables = chosen.settings
            }
            if !hasOwnRoot, !files.withoutEnv {
                notices += SoftwareNotices(
                    choice: choice, plan: software, folder: real, isProject: files.project != nil
                ).lines(for: spec.command)
            }
        }
        spec.environment = environment.isEmpty ? nil : environment
        (self.spec, self.notices) = (spec, notices + (software?.warnings ?? []) + uploads.notices)
        if choosesVariables { await noteMissingGPU(software, nodes) }
        guard files.here, choosesVariables || files.project != nil else { return }
        let onNodes =
            !hasOwnRoot && NodeSoftware.mayBeUsed(by: shell)
            ? NodeSoftware.folders(of: await nodes()) : []
        if let project = files.project {
            export(
                shell,
                VisiblePaths(
                    in: project, for: spec, beside: software, home: shell["HOME"], onNodes: onNodes),
                given: given)
        } else if !hasOwnRoot, !environment.contains(where: { $0.hasPrefix("PATH=") }),
            let path = NodeSoftware.searchPath(of: shell, in: onNodes)
        {
            self.spec.environment = ["PATH=\(path)"] + environment
        }
    }

    private mutating func noteMissingGPU(_ software: SoftwarePlan?, _ nodes: () async -> [NodeView])
        async
    {
        if NodeSoftware.mayMissGPU(spec, software),
            await nodes().contains(where: { $0.resources?["gpu"] != nil })
        {
            notices.append(
                "this PyTorch is built for GPUs, and the task gets none; add --gpus 1, or --gpus 0 if that is intended"
            )
        }
    }

    /// Adds the variables that go with a project.
    private mutating func export(
        _ shell: [String: String], _ visible: VisiblePaths, given: SpecView
    ) {
        let (environment, hasOwnRoot) = (
            spec.environment ?? [], given.image != nil || given.rootfs != nil
        )
        let names = (environment + (spec.grid ?? [])).compactMap { $0.keyAndValue?.key }
        let exported = ExportedVariables(
            of: shell, except: Set(names), visible, hasOwnRoot: hasOwnRoot)
        // Keep exported variables out of `localVariables`, whose values are displayed.
        self.spec.environment = (exported.settings + environment).nonEmpty
        (self.variables, leftBehind.exported) = (exported, exported)
        let values =
            (given.environment ?? []).compactMap { $0.keyAndValue?.value }
            + (given.grid ?? []).flatMap { $0.keyAndValue?.value.fields(separatedBy: ",") ?? [] }
        arguments = ArgumentPaths(
            visible: visible, plan: uploads, home: shell["HOME"], values: values)
    }

    /// Warnings about what a project's task will lack; call after the files have been walked.
    package func warnings(isMentioned: @escaping @Sendable (String) -> Bool) -> [String] {
        if let variables { TypedCommand.note { variables.typedSettings(isMentioned: isMentioned) } }
        let staying = uploads.project.flatMap {
            variables?.notices(in: $0, isMentioned: isMentioned)
        }
        return (staying ?? []) + (arguments?.lines ?? [])
    }

    private static func software(for choice: SoftwareChoice, _ command: [String], isNamed: Bool)
        throws -> SoftwarePlan?
    {
        guard !choice.isEmpty else { return nil }
        do {
            return try SoftwarePlan(choice, command: command)
        } catch let error as InvalidInput {
            let way = isNamed ? "" : "; to run without it, add --without-env"
            let subject =
                choice.folders.isEmpty
                ? "what the command needs" : choice.folders.joined(separator: ", ")
            throw ClientFailure(run: "cannot send \(subject): \(error.cause)\(way)")
        }
    }

    /// The output of `--dry-run`; walks all folders, and reads no file.
    ///
    /// The user's own variables may be secrets, so only their names are shown.
    package func lines(own: [String]) throws -> [String] {
        func size(_ sources: [PackSource], omitsBytecode: Bool) throws -> String {
            var sources = sources
            for index in sources.indices { sources[index].omitsBytecode = omitsBytecode }
            let total = try TreePacker.measure(sources)
            return UsageText.size(bytes: total.sizeBytes, entries: total.entryCount)
        }
        let report = try UploadReport(of: uploads)
        var fields: [Fields.Field] = [("Command", Shell.line(uploads.command))] + report.fields
        let isLost = UploadNotices(for: spec, beside: uploads.software).isLost
        let links = uploads.project == nil ? [] : report.sizes.looseLinks.filter(isLost)
        for link in links.prefix(Self.linksShownMax) {
            fields.append(("Stays", "what the link \(link.path) leads to: \(link.target)"))
        }
        if !links.isEmpty {
            let list = links.prefix(Self.linksShownMax).map {
                "\"\("\($0.path)".replacing("\\", with: "\\\\").replacing("\"", with: "\\\""))\""
            }
            let more = links.count > list.count ? "  # and \(links.count - list.count) more" : ""
            fields.append(
                (
                    "To send",
                    "add to \(ProjectFile.name): upload = [\(list.joined(separator: ", "))]\(more)"
                ))
        }
        for folder in uploads.software?.folders ?? [] {
            let isCompiled = folder.interpreter != nil
            let text = try size(folder.sources, omitsBytecode: isCompiled)
            let more = isCompiled ? ", and its bytecode" : ""
            fields.append(("Also sent", "\(Shell.quoted(folder.place)), \(text)\(more)"))
        }
        let software = uploads.software?.software ?? .init()
        let needs = [software.architecture].compactMap { $0 } + software.systemFiles
        fields.append(("Node needs", needs.map(Shell.quoted).joined(separator: ", ")))
        let path = software.searchPath.map { "\($0):" }.joined()
        let exported = self.variables?.settings.compactMap { $0.keyAndValue?.key } ?? []
        let settings = (spec.environment ?? []).dropFirst(exported.count).dropLast(own.count).map(
            Shell.quoted)
        let variables =
            (path.isEmpty ? [] : ["PATH=\(Shell.quoted(path))$PATH"]) + settings
            + own.map { "\(Shell.quoted($0.keyAndValue?.key ?? $0)), as given" }
        fields +=
            variables.map { ("Variable", $0) } + [("Exported", exported.joined(separator: ", "))]
        for (cause, all) in Dictionary(
            grouping: self.variables?.staying ?? [], by: \.cause.rawValue
        ).sorted(by: { $0.key < $1.key }) {
            fields.append(("Stays", "\(all.map(\.name).joined(separator: ", ")) (\(cause))"))
        }
        return Fields.lines(of: fields)
    }
}
