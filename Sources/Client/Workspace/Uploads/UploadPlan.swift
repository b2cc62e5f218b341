import Console
import ControlAPI
import FileTrees
import Foundation
import Glibc
import Model

/// Which local files a task gets, and where they go in `/work`.
package struct UploadPlan: Sendable {
    private(set) var sources: [PackSource] = []
    /// The task's command, with the program's path rewritten if it is outside the current folder.
    package internal(set) var command: [String]
    /// The program's path in `/work`, if it is the only upload.
    ///
    /// In that case the task is submitted even if the upload fails.
    package private(set) var fallbackProgram: String?
    /// The installed folders, which are uploaded as separate trees.
    let software: SoftwarePlan?
    let project: Project?
    /// The mount points in `/work` of installed folders and data sets; uploads skip these paths.
    private let takenPaths: [TreePath]
    private let checkpoints: LocalCheckpoints
    /// The local folder that stands for `/work`.
    private let top: String
    /// An environment that is not sent, though the command may need it.
    var omittedEnvironment: String?
    private(set) var notices: [String] = []
    /// The paths in the user's home that are sent with the task and copied back.
    private(set) var homePaths: [HomePath] = []
    /// The places outside the project that results may go to.
    var landings = HomeRecord()

    /// The folder in `/work` that holds an uploaded program if another upload already occupies the
    /// program's normal path.
    static let spareFolder = ".magpie-program"

    /// The programs whose first argument is a script; the names omit version suffixes like `3.11`.
    package static let interpreters: Set = [
        "python", "sh", "bash", "perl", "ruby", "node", "Rscript", "julia",
    ]

    /// Checks the upload flags against the files in `folder`; reads only ignore files and Git
    /// metadata.
    ///
    /// - Throws: `InvalidInput`, `FileTreeError` or `ClientFailure` for an upload that cannot work.
    init(
        _ files: FileOptions, for spec: SpecView, beside software: SoftwarePlan? = nil,
        in folder: String = "."
    ) throws {
        (command, self.software) = (
            spec.command, software?.folders.isEmpty == false ? software : nil
        )
        (project, top) = (files.project, files.top)
        let dataPaths = DataPaths.inWork(of: spec)
        takenPaths = (software?.takenPaths ?? []) + dataPaths
        if let program = software?.program {
            command[0] = program
        } else if let project, let word = command.first, word.isAbsolutePath {
            command[0] = project.place(of: word)
        }
        checkpoints = try LocalCheckpoints(for: spec, areOmitted: files.omitsCheckpoints)
        if files.here {
            let named = files.project.map { project in
                (ArgumentPaths.parts(of: spec.command) + ["."]
                    + KnownTools.sentCaches.flatMap { [$0, "\(project.top)/\($0)"] }).compactMap {
                        LocalPath($0, in: project.folder).resolved
                    }
            }
            sources = [PackSource(path: project?.way() ?? folder, usesIgnoreRules: true)]
            sources[0].keptFolders = project == nil ? checkpoints.keptFolders : []
            sources[0].moduleFolders = software?.moduleFolders ?? []
            sources[0].ignoreContext = IgnoreContext(
                environment: ProcessInfo.processInfo.environment, projectPaths: named
            ) { Output.notice($0) }
        }
        for source in try files.sources(in: folder) {
            if let place = dataPaths.first(where: { $0.contains(source.destination) }) {
                throw ClientFailure(
                    run:
                        "the data set at \(place) would hide the upload \(Shell.quoted(source.path)); send it to another place, as in --upload SRC:DEST"
                )
            }
            if !sources.contains(source) { sources.append(source) }
        }
        for index in sources.indices { sources[index].omittedPaths = takenPaths }
        // Don't upload `.magpie-home` and `.magpie-root`, which `client cp` may have left in the project.
        if project != nil { sources[0].omittedPaths += [.taskHome, .outside] }
        sources = try RepositoryUpload.completing(
            sources + repositories(), environment: ProcessInfo.processInfo.environment,
            comesBack: (spec.files?.download ?? []).contains(where: FileSelection.namesGit))
        notices = try checkpoints.settle(&sources) + checkpoints.notices(sources)
        try addTrackerSettings()
        guard project?.top == project?.folder else { return }
        if spec.files != nil, (try? TreePath(spec.workdir ?? TaskFiles.directory))?.isRoot == true,
            let word = files.here ? LocalCommand.wrappedProgram(of: command, in: folder) : script
        {
            try add(argument: word, in: folder)
        }
        guard let word = command.first, !word.isAbsolutePath, word.utf8.contains(UInt8(ascii: "/"))
        else { return }
        let program = LocalPath(word, in: folder)
        guard program.type == S_IFREG,
            let own = program.namesInsideFolder?.joined(separator: "/") ?? program.name,
            let path = try? TreePath(own)
        else { return }
        if spec.files == nil {
            sources = [PackSource(path: program.path, destination: path)]
            fallbackProgram = own
        } else if (try? TreePath(spec.workdir ?? TaskFiles.directory))?.isRoot == true {
            // The relative path finds the uploaded program only if the task starts in /work.
            let place = try add(program, at: path)
            if place != path || program.names.contains("..") { command[0] = "./\(place)" }
        }
    }

    /// Adds paths outside the project, which are sent with the task and copied back; returns
    /// the notices about checkpoint folders among them.
    mutating func add(_ paths: HomePaths, _ outside: OutsidePaths, for spec: SpecView) throws
        -> [String]
    {
        homePaths = paths.all + outside.sent
        // Send a Git checkout's .git without credentials, as is done for the project.
        var (own, repositories) = (paths.sources(beside: outside.sent), [PackSource]())
        for (index, source) in own.enumerated() where source.linkTarget == nil {
            own[index].omittedPaths = DataPaths.all(of: spec).map { LocalPath($0).destination }
                .filter { $0.lies(in: source.path) }
                .compactMap {
                    try? TreePath("\(source.destination)/\(LocalPath($0).below(source.path))")
                }
            guard let rules = sources[0].ignoreContext,
                let place = try? TreePath("\(source.destination)/.git"),
                let git = RepositoryUpload.source(at: "\(source.path)/.git", to: place, in: rules)
            else { continue }
            own[index].omittedPaths.append(place)
            repositories.append(git)
        }
        own = try RepositoryUpload.completing(
            own + repositories, environment: ProcessInfo.processInfo.environment)
        let notices = try checkpoints.settle(&own)
        sources += own
        return notices
    }

    /// The paths excluded so far from the main uploaded folder, except those that another upload
    /// source covers.
    var exclusions: [TreePath: Exclusion] {
        (sources.first?.ignoreContext?.exclusions ?? [:]).filter { path, _ in
            !sources.dropFirst().contains { $0.destination.contains(path) }
        }
    }

    /// The part of the sent folder whose edits `--sync` sends; `nil` if no folder is sent whole.
    func syncedFolder(for spec: SpecView) -> SyncedFolder? {
        guard let source = sources.first, source.usesIgnoreRules, let real = LocalPath(top).resolved
        else { return nil }
        let others = sources.dropFirst().map(\.destination).filter { !inPlaceTest($0) }
        return SyncedFolder(
            source, at: real,
            without: others + spec.checkpointFolders.compactMap { try? TreePath($0) })
    }

    /// Whether the folder that receives the results is also the one sent as `/work`.
    var mirrorsFolder: Bool {
        let folder = LocalPath(top).resolved
        return sources.contains { $0.destination.isRoot && LocalPath($0.path).resolved == folder }
    }

    /// Tests whether an input's path in `/work` equals its path in the local folder.
    var inPlaceTest: @Sendable (TreePath) -> Bool {
        let moved = sources.filter {
            LocalPath($0.path).resolved != LocalPath("\(top)/\($0.destination)").resolved
        }
        return { path in !moved.contains { $0.destination.contains(path) } }
    }

    /// Whether no upload or mount provides this path in `/work`.
    func lacks(_ name: String) -> Bool {
        guard let path = try? TreePath(name),
            !takenPaths.contains(where: { $0.contains(path) })
        else { return false }
        do {
            return try occupant(of: path) == nil
        } catch {
            return false
        }
    }

    /// Whether the task gets a symlink at this path in `/work`.
    func hasLink(at name: String) -> Bool { (try? occupant(of: TreePath(name))) == .link }

    /// Maps each path that is not uploaded to its outermost unsent ancestor folder, or to itself if
    /// all its ancestors are sent.
    func unsentTops(of paths: [TreePath]) -> [TreePath] {
        var missing: Set<TreePath> = []
        for var path in paths
        where !takenPaths.contains(where: { $0.contains(path) }) {
            while !path.isRoot, missing.insert(path).inserted { path = path.parent }
        }
        var options = PackOptions()
        options.filter = { [wanted = missing] path, _ in
            missing.remove(path)
            return wanted.contains(path) ? .include : .skip
        }
        guard !missing.isEmpty, (try? TreePacker.measure(sources, options: options)) != nil
        else { return [] }
        return missing.filter { !missing.contains($0.parent) }.sorted()
    }

    /// The `.git` folders to upload: the one at the project's root or, if there is none, those in
    /// its direct subfolders.
    ///
    /// Skips any that the user already sent or excluded.
    private func repositories() throws -> [PackSource] {
        guard let project, let rules = sources[0].ignoreContext else { return [] }
        let folders = Files.exists("\(project.top)/.git") ? ["."] : Files.names(in: project.top)
        return try folders.compactMap { name in
            guard let place = try? TreePath("\(name)/.git"),
                !sources.contains(where: { $0.destination == place }),
                let source = RepositoryUpload.source(
                    at: project.way(to: "\(place)"), to: place, in: rules),
                try occupant(of: place) == nil, rules.exclusions[place] == nil,
                rules.exclusions[place.parent] == nil
            else { return nil }
            return source
        }
    }

    /// The script of a command such as `python3 train.py`.
    private var script: String? {
        guard let name = command.first.flatMap({ LocalPath($0).name }),
            Self.interpreters.contains(String(name.prefix { $0.isLetter }))
        else { return nil }
        return command.dropFirst().first { !$0.hasPrefix("-") }
    }

    /// Adds a tracker's settings from its excluded folder, unless they have a key.
    private mutating func addTrackerSettings() throws {
        guard let project, case let file = "\(project.folder)/\(KnownTools.trackerSettings)",
            LocalPath(file).resolved == file,
            !VariableNames.isSecret(
                "", value: LocalPath(file).lines.joined().replacing(" ", with: "")),
            let path = try? TreePath(project.place(of: file)), try occupant(of: path) == nil,
            exclusions[path.parent] == .rule
        else { return }
        sources.append(PackSource(path: file, destination: path))
    }

    /// Adds the local file at `word` to the upload, unless another upload occupies its path.
    private mutating func add(argument word: String, in folder: String) throws {
        let script = LocalPath(word, in: folder)
        guard !word.isAbsolutePath, script.type == S_IFREG, let names = script.namesInsideFolder,
            let path = try? TreePath(names.joined(separator: "/")), try occupant(of: path) == nil,
            !takenPaths.contains(where: { $0.contains(path) })
        else { return }
        sources.append(PackSource(path: script.path, destination: path))
    }

    /// Adds the program, unless an upload includes it.
    ///
    /// - Returns: Its path in `/work`.
    private mutating func add(_ program: LocalPath, at path: TreePath) throws -> TreePath {
        let isInside = program.namesInsideFolder != nil
        if !isInside, let place = try placeAmongUploads(of: program) { return place }
        var place = path
        if let kind = try occupant(of: path) {
            if isInside, kind != .folder { return path }
            place = try TreePath("\(UploadPlan.spareFolder)/\(path)")
        }
        sources.append(PackSource(path: program.path, destination: place))
        return place
    }

    /// The path in `/work` of a program outside the current folder, if an upload includes it.
    private func placeAmongUploads(of program: LocalPath) throws -> TreePath? {
        guard let names = program.resolved.map({ LocalPath($0).names }) else { return nil }
        for source in sources {
            guard let top = LocalPath(source.path).resolved.map({ LocalPath($0).names }),
                names.starts(with: top)
            else { continue }
            let rest = names.dropFirst(top.count).joined(separator: "/")
            let place = try TreePath("\(source.destination)/\(rest)")
            if try occupant(of: place) == .file { return place }
        }
        return nil
    }

    /// The kind of entry that the upload puts at `path`; if an ancestor of `path` is a file or
    /// link, that ancestor's kind.
    ///
    /// Only the folders on the way to `path` are scanned, with the packer's own ignore rules.
    private func occupant(of path: TreePath) throws -> TreeEntryKind? {
        guard !sources.isEmpty else { return nil }
        var found: TreeEntryKind?
        var options = PackOptions()
        options.filter = { entry, status in
            guard entry.contains(path) else { return .skip }
            if entry == path || status.kind != .folder { found = status.kind }
            return .include
        }
        _ = try TreePacker.measure(sources, options: options)
        return found
    }
}
