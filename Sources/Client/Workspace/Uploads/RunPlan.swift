package import APIClient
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
    /// What a project's run uploads from the user's home; `nil` if `HOME` names no usable folder.
    private var home: HomePlan?
    private var offers: HomeOffers?
    /// The values of the variables that the user set, and those of `--grid`.
    private let values: [String]
    /// The notices to print.
    package private(set) var notices: [String] = []
    /// The lines that are shown only once for each project.
    private var firstNotices: [String] = []

    /// The variables that activate the installed folders.
    private(set) var activation: [String] = []
    /// The defaults for the tools that the project uses.
    var toolSettings: [String] { home?.settings ?? [] }

    /// How many symlinks pointing outside the project are listed.
    private static let linksShownMax = 20

    /// Plans a run from the absolute `folder`.
    ///
    /// - Parameters:
    ///   - given: The spec from the options.
    ///   - options: The file options.
    ///   - folder: The current folder.
    ///   - variables: The shell's variables.
    ///   - choosesVariables: Whether to send shell variables; a Slurm job has its own rules.
    ///   - cluster: Answers what the plan must know of the nodes.
    /// - Throws: `ClientFailure`, `InvalidInput` or `FileTreeError` for what cannot be sent.
    package init(
        _ given: SpecView, _ options: FileOptions, in folder: String = ".",
        variables: [String: String] = ProcessInfo.processInfo.environment,
        choosesVariables: Bool = true, cluster: ClusterFacts = ClusterFacts()
    ) async throws {
        let real = LocalPath(folder).resolved ?? "/"
        let hasOwnRoot = given.image != nil || given.rootfs != nil
        var (spec, shell, added, notices) = (given, variables, [String](), [String]())
        var (files, tool) = (options, String?.none)
        // Apply the task's PYENV_VERSION locally, since pyenv's shims are resolved on this machine.
        let own = given.environment?.compactMap(\.keyAndValue).last { $0.key == "PYENV_VERSION" }
        if let own { shell[own.key] = own.value }
        values = Self.values(of: given, jobWords: files.jobWords, shell: variables)
        let isAtHome = files.project != nil
        if let words = files.jobWords {
            spec.command = words
        } else if files.here, !files.withoutEnv, !hasOwnRoot,
            let runner = try ProjectRunner(
                given.command, in: real, variables: shell, runsTasks: isAtHome)
        {
            (spec.command, shell, added, tool) = (
                runner.command, runner.variables, runner.settings, runner.task?.tool
            )
            files.with += [runner.task?.environment].compactMap { $0 }
        }
        var choice = try SoftwareChoice(files, for: spec, in: real, variables: shell, tool: tool)
        if let project = files.project, let user = UserHome(shell) {
            let words = ArgumentPaths.parts(of: spec.command) + values
            home = HomePlan(of: project, in: user, words: words + files.mentionedPaths)
            let warning = files.withoutEnv ? nil : home?.chooseModels(shell, for: given)
            notices += [warning].compactMap { $0 }
            choice.models = home?.models.parts(in: user) ?? []
        }
        let software = try Self.software(for: choice, spec.command, isNamed: files.namesSoftware)
        uploads = try UploadPlan(files, for: spec, beside: software, in: folder)
        uploads.omittedEnvironment = choice.omitted
        leftBehind = LeftBehind(
            plan: uploads, folder: real, variables: shell, hasFiles: given.files != nil)
        activation = added + (software?.variables ?? [])
        var environment = activation + (given.environment ?? [])  // Later settings win.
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
                    choice: choice, plan: software, folder: real, isProject: files.project != nil,
                    homePaths: files.homePaths, isObserved: home != nil
                ).lines(for: spec.command)
            }
        }
        spec.environment = environment.isEmpty ? nil : environment
        (self.spec, self.notices) = (spec, notices + (software?.warnings ?? []) + uploads.notices)
        try await finish(
            files, given: given, shell, software, choosesVariables: choosesVariables,
            hasPython: choice.python != nil, cluster)
        offers = offers(beside: choice, shell)
        if files.jobWords != nil {
            arguments?.isJob = true
            (self.spec.command, uploads.command) = (given.command, given.command)
        }
    }

    /// Asks on a terminal about what the run would lack of the home; returns `files` with the answer.
    package func askAboutHome(_ files: FileOptions) -> FileOptions? {
        guard HomeQuestion.isPossible, var project = files.project,
            let question = offers?.question, question.ask(in: &project) != nil
        else { return nil }
        var answered = files
        answered.project = project
        answered.homePaths = (files.homePaths + project.file.homePaths).distinct
        return answered
    }

    private func offers(beside choice: SoftwareChoice, _ shell: [String: String]) -> HomeOffers? {
        guard let home, let visible = arguments?.visible, spec.image == nil, spec.rootfs == nil
        else { return nil }
        // A program that is sent alone would go with the folder around it.
        let alone = (choice.fromHome?.programs ?? []).compactMap { LocalPath($0).parent.resolved }
        let taken = (uploads.software?.places ?? []).filter { !alone.contains($0) }
        let programs =
            choice.command.programs + choice.command.mentioned
            + [choice.r?.program].compactMap { $0 }
        return HomeOffers(
            finder: HomePathFinder(home: home.home, visible: visible, taken: taken), plan: uploads,
            shell: shell,
            variables: (variables?.staying ?? []).filter { [.path, .partly].contains($0.cause) }
                .map(\.name),
            programs: programs.compactMap { LocalPath($0).name })
    }

    /// Completes the plan with facts about the nodes.
    private mutating func finish(
        _ files: FileOptions, given: SpecView, _ shell: [String: String], _ software: SoftwarePlan?,
        choosesVariables: Bool, hasPython: Bool, _ cluster: ClusterFacts
    ) async throws {
        if choosesVariables { await noteMissingGPU(software, cluster.nodes) }
        guard files.here, choosesVariables || files.project != nil else { return }
        let (environment, hasOwnRoot) = (
            spec.environment ?? [], given.image != nil || given.rootfs != nil
        )
        let onNodes =
            !hasOwnRoot && NodeSoftware.mayBeUsed(by: shell)
            ? NodeSoftware.folders(of: await cluster.nodes()) : []
        if let project = files.project {
            var visible = VisiblePaths(
                in: project, for: spec, beside: software, home: shell["HOME"], onNodes: onNodes)
            try await home?.choosePaths(
                visible, for: spec, named: files.homePaths, beside: software, hasPython: hasPython,
                shell: shell, shared: cluster.sharedFolders)
            if let home {
                notices += home.paths.notices(in: home.home)
                visible.add(home.paths, in: home.home)
                notices += try uploads.add(home.paths, home.outside, for: spec)
                uploads.landings = HomeRecord(
                    paths: home.paths.all + home.outside.all, home: home.home.real)
                leftBehind.homeOption = { [visible] in
                    HomePaths.option(for: $0, in: home.home, visible)
                }
            } else if let path = files.homePaths.first {
                throw ClientFailure(
                    run:
                        "\(Shell.quoted(path)) cannot be part of the run, since HOME names no usable folder"
                )
            }
            settle(in: project, files, onNodes: onNodes)
            leftBehind.dataNotices = DataPaths.notices(for: spec, in: project)
            firstNotices += leftBehind.dataNotices
            // A job has its variables by Slurm's rules, except for the folders of its programs.
            export(
                choosesVariables ? shell : shell.filter { ["HOME", "PATH"].contains($0.key) },
                visible,
                given: given)
        } else if !hasOwnRoot, !environment.contains(where: { $0.hasPrefix("PATH=") }),
            let path = NodeSoftware.searchPath(of: shell, in: onNodes)
        {
            self.spec.environment = ["PATH=\(path)"] + environment
        }
    }

    /// Sets the spec's project path, home paths and cache, or warns of what the task will lack.
    private mutating func settle(
        in project: Project, _ files: FileOptions, onNodes: [String]
    ) {
        (spec.atHome, spec.homeLink) = (true, home?.home.link)
        if let home, spec.image == nil, spec.rootfs == nil {
            spec.localWatched = LookupMemo(of: project).watchedFolders(in: home.home)
        }
        spec.homePaths = home?.paths.all.map(\.name).nonEmpty
        spec.outsidePaths = home?.outside.names.nonEmpty
        // With patterns, a renamed file would go here without its new name coming back.
        if project.file.deletes, !files.noDelete, files.apart == nil, files.download.isEmpty {
            spec.delete = true
        }
        let generation = project.cacheGeneration(isCleared: files.clearsCache)
        if home != nil, !files.noCache { spec.cacheGeneration = generation }
        guard project.top != TaskFiles.directory,
            let obstacle = obstacle(toPathOf: project, onNodes: onNodes)
        else { return }
        firstNotices = [
            "the task runs in \(TaskFiles.directory) and not in \(project.top), since \(obstacle)"
        ]
    }

    /// Why the task cannot run at the project's own path; `nil` if it can.
    ///
    /// As one chain of `??`, these rules take over a minute to type-check.
    private func obstacle(toPathOf project: Project, onNodes: [String]) -> String? {
        guard SoftwareLayout(project: project.top).linksProject else {
            return "a container needs that path for itself"
        }
        let volumes = (spec.volumes ?? []).compactMap { try? Quantities.volume($0).target }
        if let volume = volumes.first(where: project.top.lies) {
            return "the volume at \(volume) covers that path"
        }
        let places = uploads.software?.places ?? []
        if let place = places.first(where: { $0 != project.top && project.top.lies(in: $0) }) {
            return "the sent folder \(place) covers that path"
        }
        return onNodes.first(where: project.top.lies).map {
            "the nodes' own \($0) covers that path"
        }
    }

    /// A job has all exported variables, of which only those count that its script uses.
    private static func values(of spec: SpecView, jobWords: [String]?, shell: [String: String])
        -> [String]
    {
        let own = (spec.environment ?? []).compactMap(\.keyAndValue).filter { key, value in
            guard let words = jobWords else { return true }
            return !VariableNames.withheld.contains(where: key.hasPrefix)
                && (shell[key] != value
                    || words.contains { $0.contains("$\(key)") || $0.contains("${\(key)") })
        }
        return own.map(\.value)
            + (spec.grid ?? []).flatMap { $0.keyAndValue?.value.fields(separatedBy: ",") ?? [] }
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

    /// Adds the shell's exported variables that are sent with a project's task.
    private mutating func export(
        _ shell: [String: String], _ visible: VisiblePaths, given: SpecView
    ) {
        let (environment, hasOwnRoot) = (
            spec.environment ?? [], given.image != nil || given.rootfs != nil
        )
        let names = (environment + (spec.grid ?? [])).compactMap { $0.keyAndValue?.key }
        var exported = ExportedVariables(
            of: shell, except: Set(names), visible, hasOwnRoot: hasOwnRoot, home: home?.home)
        if let home = home?.home {
            exported.homeOption = { [visible] in
                HomePaths.option(for: $0, in: home, visible, allowsDots: true)
            }
        }
        let set = names + exported.settings.compactMap { $0.keyAndValue?.key }
        let defaults = (home?.settings ?? []).filter { !set.contains($0.keyAndValue?.key ?? "") }
        // Keep exported variables out of `localVariables`, whose values are displayed.
        self.spec.environment = (exported.settings + defaults + environment).nonEmpty
        (self.variables, leftBehind.exported, leftBehind.plan) = (exported, exported, uploads)
        arguments = ArgumentPaths(
            visible: visible, plan: uploads, home: shell["HOME"],
            hasCache: spec.cacheGeneration != nil, values: values,
            userHome: home?.home, outside: home?.outside ?? OutsidePaths(),
            hasParents: given.dependencies != nil)
    }

    /// Warnings about what a project's task will lack; call after the files have been walked.
    package func warnings(isMentioned: @escaping @Sendable (String) -> Bool) -> [String] {
        if let variables { TypedCommand.note { variables.typedSettings(isMentioned: isMentioned) } }
        let staying = uploads.project.flatMap {
            variables?.notices(in: $0, isMentioned: isMentioned)
        }
        let outside = arguments?.lines ?? []
        // Show each notice once per project, or on every run if some paths are not sent for lack of a
        // home.
        let first = firstNotices.filter {
            home == nil && !outside.isEmpty
                || !Memo.advice.add([uploads.project?.key(for: $0) ?? $0]).isEmpty
        }
        return first + (staying ?? []) + outside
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
        let isLost = UploadNotices(for: spec, beside: uploads.software, in: uploads.project).isLost
        let links = uploads.project == nil ? [] : report.sizes.looseLinks.filter(isLost)
        for link in links.prefix(Self.linksShownMax) {
            fields.append(("Stays", "what the link \(link.path) leads to: \(link.target)"))
        }
        if !links.isEmpty {
            let list = links.prefix(Self.linksShownMax).map { "\($0.path)" }
            let more = links.count > list.count ? "  # and \(links.count - list.count) more" : ""
            fields.append(
                (
                    "To send",
                    "add to \(ProjectFile.name): upload = [\(ProjectFileEdit.list(list))]\(more)"
                ))
        }
        for folder in uploads.software?.folders ?? [] {
            let isCompiled = folder.interpreter != nil
            let text = try size(folder.sources, omitsBytecode: isCompiled)
            let more = isCompiled ? ", and its bytecode" : ""
            fields.append(("Also sent", "\(Shell.quoted(folder.place)), \(text)\(more)"))
        }
        fields += (spec.data ?? []).map { ("Data set", Shell.quoted($0)) }
        for path in home?.paths.all ?? [] {
            let name = Shell.quoted(path.real)
            if home?.paths.sent.contains(path) == true {
                fields.append(
                    (
                        "Also sent",
                        "\(name), \(try size([path.source], omitsBytecode: false))"
                    ))
            }
        }
        let landings =
            (uploads.project.map { [$0.top] } ?? []) + uploads.landings.paths.map(\.real)
        fields += landings.map { ("Results to", Shell.quoted($0)) }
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

/// The lazy queries that a `RunPlan` makes about the cluster; most runs need none.
package struct ClusterFacts {
    var nodes: () async -> [NodeView] = { [] }
    /// The folders that all nodes have.
    var sharedFolders: () async -> [String] = { [] }

    /// Creates facts of an empty cluster, without contacting a node.
    package init() {}

    /// Creates cluster facts that are fetched from a node on demand.
    package init(_ api: BlobAPI) {
        nodes = { (try? await api.connection.nodes()) ?? [] }
        sharedFolders = { (try? await api.connection.access().sharedDirs) ?? [] }
    }
}
