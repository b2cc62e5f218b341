import Model
import OperatingSystem

/// Where a task of a project has its project, its home and its cache (`Docs/Internals/Decisions/0117`).
///
/// The plan's `RootTree` has the project's path as a link to `/work`, so that all rules for `/work`
/// hold for both names. Only the bundle turns that link into a second mount.
struct TaskHome {
    /// The project's second mount point; `nil` if it is only at `/work`.
    private(set) var project: [String]?
    /// Where the submitter's home is; `nil` if the container cannot have it.
    private(set) var folder: [String]?
    /// The `HOME` of the task, if that is the submitter's.
    private(set) var variable: String?
    /// The link by which the submitter's `HOME` leads to `folder`, if it needs one.
    private(set) var link: (place: [String], target: String)?
    /// Whether `folder` is a mount of `TaskFiles.homeFolder`, so that its files can be outputs.
    private(set) var isInWork = false
    /// The lasting cache: its folder on the node, and its mount point.
    private(set) var cache: (source: String, target: [String])?
    /// Why the container lacks something that the submitter expects.
    private(set) var notes: [String] = []

    /// Finds the home's place in a tree that has only the host's directories mounted.
    init(for spec: TaskSpec, in tree: inout RootTree) {
        guard spec.livesAtHome, let path = spec.localHome, let place = tree.resolve(path),
            Self.isFree(place, for: spec, in: tree)
        else { return }
        folder = place
        var name = path
        if let logical = spec.homeLink, let at = tree.resolve(logical), tree.entry(logical) == nil,
            Self.isFree(at, for: spec, in: tree), !place.starts(with: at), !at.starts(with: place)
        {
            (link, name) = ((at, Files.path(place)), logical)
            tree.addLink(at: at, to: Files.path(place))
        }
        // A colon or a newline would break the line in /etc/passwd.
        if spec.rootfs == .host, !name.contains(where: { $0 == ":" || $0.isNewline }) {
            variable = name
        }
    }

    /// Adds the home's mount and the project's link, right after `/work` is mounted.
    mutating func mount(for spec: TaskSpec, work: RootTree.Mount, in tree: inout RootTree)
        throws(RunnerError)
    {
        guard spec.livesAtHome else { return }
        try mountFolder(for: spec, work: work, in: &tree)
        guard let path = spec.localPaths.first, let place = tree.resolve(path),
            Self.isFree(place, for: spec, in: tree, allowsTmpfs: true),
            !spec.mountedFolders.contains(where: { Self.path(path, liesIn: $0.path) })
        else { return }
        guard Self.isEmpty(place, in: tree) else {
            return notes.append(
                "the project is only at \(TaskFiles.directory), since the container has files at \(path)"
            )
        }
        tree.addLink(at: place, to: TaskFiles.directory)
        project = place
    }

    /// Whether the task is to have its project's lasting `~/.cache`.
    func hasHomeCache(_ spec: TaskSpec) -> Bool {
        variable != nil && spec.cacheGeneration != nil && !spec.localPaths.isEmpty
    }

    /// Where a task without that wants a lasting cache; Python's workers share values there.
    static func otherCachePath(of spec: TaskSpec) -> String? {
        let prefix = "MAGPIE_NODE_CACHE="
        return spec.environment.last { $0.hasPrefix("\(prefix)/") }
            .map { String($0.dropFirst(prefix.count)) }
    }

    /// Mounts the lasting cache, unless the task has something of its own there.
    mutating func mountCache(_ source: String, for spec: TaskSpec, in tree: inout RootTree) {
        let path =
            hasHomeCache(spec) ? variable.map { "\($0)/.cache" } : Self.otherCachePath(of: spec)
        guard let target = path.flatMap(tree.resolve),
            Self.isFree(target, for: spec, in: tree), !tree.hasLink(below: target),
            !spec.mountedFolders.contains(where: {
                tree.resolve($0.path).map(target.starts(with:)) == true
            })
        else { return }
        cache = (source, target)
        tree.mount(source, at: Files.path(target), isReadOnly: false)
    }

    /// The path of a resolved one in `/work`, if it lies in a home that is mounted from there.
    func pathInWork(_ resolved: [String]) -> [String]? {
        guard isInWork, let folder, resolved.starts(with: folder) else { return nil }
        return [TaskFiles.homeFolder] + resolved.dropFirst(folder.count)
    }

    /// The spec with the project's own path in place of `/work`, wherever the client has put that.
    ///
    /// Both names lead to the same files, but programs record the one that they were started with.
    func relocating(_ spec: TaskSpec) -> TaskSpec {
        guard let top = project.map(Files.path) else { return spec }
        func moved(_ text: String) -> String {
            Self.path(text, liesIn: TaskFiles.directory)
                ? top + text.dropFirst(TaskFiles.directory.count) : text
        }
        let chosen = Set(spec.localVariables.map { $0.prefix { $0 != "=" } })
            .union(["PATH", "VIRTUAL_ENV", "CONDA_PREFIX", "UV_PROJECT_ENVIRONMENT"])
        var spec = spec
        spec.workingDirectory = spec.workingDirectory.map(moved)
        if let program = spec.command.first { spec.command[0] = moved(program) }
        spec.environment = spec.environment.map { setting in
            // A search path cannot name a folder that has a colon.
            let key = setting.prefix { $0 != "=" }
            guard chosen.contains(key), !top.contains(":") else { return setting }
            let entries = setting.dropFirst(key.count + 1).split(
                separator: ":", omittingEmptySubsequences: false)
            return "\(key)=" + entries.map { moved(String($0)) }.joined(separator: ":")
        }
        // A shell takes its logical path from here, as at home behind a link.
        if let logical = spec.localPaths.dropFirst().first, let folder = spec.workingDirectory,
            Self.path(folder, liesIn: top)
        {
            spec.environment = BundleWriter.merge(
                ["PWD=\(logical)\(folder.dropFirst(top.count))"], spec.environment)
        }
        return spec
    }

    /// The container's paths of `/work`'s folders, the most specific first.
    func names(ofWork work: [String]) -> WorkNames {
        var names = WorkNames(top: Files.path(work))
        if let project { names.add(Files.path(project), for: "") }
        if isInWork, let folder { names.add(Files.path(folder), for: TaskFiles.homeFolder) }
        return names
    }

    private mutating func mountFolder(
        for spec: TaskSpec, work: RootTree.Mount, in tree: inout RootTree
    )
        throws(RunnerError)
    {
        // A parent's outputs may have such a folder too. No link may lead to it.
        let source = work.source.map { "\($0)/\(TaskFiles.homeFolder)" }
        let status = source.flatMap(Files.status)
        guard !spec.homePaths.isEmpty || status?.isDirectory == true else { return }
        guard let folder, status?.isDirectory != false, Self.isEmpty(folder, in: tree) else {
            guard let path = spec.homePaths.first else { return }
            throw RunnerError(
                "cannot give the task ~/\(path), since the container has its own "
                    + "\(spec.localHome ?? "home"); use a path inside the project")
        }
        isInWork = true
        tree.mount(status == nil ? nil : source, at: Files.path(folder), isReadOnly: false)
    }

    private static func path(_ path: String, liesIn folder: String) -> Bool {
        "\(path)/".utf8.starts(with: "\(folder)/".utf8)
    }

    private static func isEmpty(_ place: [String], in tree: RootTree) -> Bool {
        let path = Files.path(place)
        guard let entry = tree.entry(path) else { return true }
        return entry.isDirectory && tree.holder(of: place) == nil
            && Files.names(in: tree.path + path).isEmpty
    }

    /// Whether a mount at a resolved path neither hides nor lies in anything that the container needs.
    private static func isFree(
        _ place: [String], for spec: TaskSpec, in tree: RootTree, allowsTmpfs: Bool = false
    )
        -> Bool
    {
        let tmpfs = allowsTmpfs ? [] : ContainerPlan.tmpfs(of: spec).map(\.target)
        let covers = (spec.volumes.map(\.target) + tmpfs).compactMap(tree.resolve)
        let system = [TaskFiles.directory, "/proc", "/sys", "/dev", "/etc"].compactMap(tree.resolve)
        return !place.isEmpty && place != ["tmp"] && tree.holder(of: place)?.isReadOnly != true
            && !(covers + system).contains(where: place.starts(with:))
            && !tree.mounts.contains { $0.isReadOnly && $0.target.starts(with: place) }
    }
}
