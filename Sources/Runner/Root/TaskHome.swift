import Model
import OperatingSystem

/// The container paths of the submitter's project, home and cache
/// (`Docs/Internals/Decisions/0117`).
///
/// The plan's `RootTree` models the project's path as a symlink to `/work`, so that all rules for
/// `/work` hold for both paths. Only the OCI bundle turns that link into a second mount.
struct TaskHome {
    /// Where the project is mounted besides `/work`; `nil` if it is only at `/work`.
    private(set) var project: [String]?
    /// The container path of the submitter's home; `nil` if it cannot be placed there.
    private(set) var folder: [String]?
    /// The submitter's `HOME` value, if the task uses it as its own.
    private(set) var variable: String?
    /// The symlink from the submitter's `HOME` path to `folder`, if the two differ.
    private(set) var link: (place: [String], target: String)?
    /// Whether the home `folder` is backed by `TaskFiles.homeFolder` in `/work`, so that files in
    /// the home can be outputs.
    private(set) var isInWork = false
    /// The folders around `TaskSpec.outsidePaths` and the parents' such results that are backed by
    /// `TaskFiles.outsideFolder` in `/work`.
    private(set) var outside: [[String]] = []
    /// The cache that persists between tasks: its folder on the node, and its mount point.
    private(set) var cache: (source: String, target: [String])?
    /// Notes for the user on why the container's paths differ from the submitter's.
    private(set) var notes: [String] = []

    /// Chooses the container path of the submitter's home; call this while host directories are
    /// still the only mounts in `tree`.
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

    /// Adds the home mount and the symlink at the project's path to `tree`; call this right after
    /// adding `/work`.
    mutating func mount(for spec: TaskSpec, work: RootTree.Mount, in tree: inout RootTree)
        throws(RunnerError)
    {
        guard spec.livesAtHome else { return }
        mountOutside(for: spec, work: work, in: &tree)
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

    /// Whether the task gets its project's persistent `~/.cache`.
    func hasHomeCache(_ spec: TaskSpec) -> Bool {
        variable != nil && spec.cacheGeneration != nil && !spec.localPaths.isEmpty
    }

    /// The value of `MAGPIE_NODE_CACHE`: the container path of the persistent cache for a task that
    /// does not mount it at `~/.cache`.
    ///
    /// Python workers share values in that folder.
    static func otherCachePath(of spec: TaskSpec) -> String? {
        let prefix = "MAGPIE_NODE_CACHE="
        return spec.environment.last { $0.hasPrefix("\(prefix)/") }
            .map { String($0.dropFirst(prefix.count)) }
    }

    /// Mounts the persistent cache, unless a mount or symlink of the task is in the way.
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

    /// Maps a resolved path outside the project to one below `/work`, if it is stored there.
    func pathInWork(_ resolved: [String]) -> [String]? {
        if outside.contains(where: resolved.starts(with:)) {
            return [TaskFiles.outsideFolder] + resolved
        }
        guard isInWork, let folder, resolved.starts(with: folder) else { return nil }
        return [TaskFiles.homeFolder] + resolved.dropFirst(folder.count)
    }

    /// Whether a mount shows a folder of `/work` outside the project.
    func isBackedByWork(_ mount: RootTree.Mount) -> Bool {
        isInWork && mount.target == folder || outside.contains(mount.target)
    }

    /// Replaces `/work` with the submitter's project path in the spec's client-generated paths.
    ///
    /// Both paths lead to the same files, but programs record the one that they were started with.
    func relocating(_ spec: TaskSpec) -> TaskSpec {
        guard spec.livesAtHome else { return spec }
        let top = project.map(Files.path) ?? TaskFiles.directory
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
            // A colon-separated search path cannot contain a folder with a colon in its name.
            let key = setting.prefix { $0 != "=" }
            guard chosen.contains(key), !top.contains(":") else { return setting }
            let entries = setting.dropFirst(key.count + 1).split(
                separator: ":", omittingEmptySubsequences: false)
            return "\(key)=" + entries.map { moved(String($0)) }.joined(separator: ":")
        }
        // Make reads `PWD`, and a shell then shows the same symlinked path as on the submitter's machine.
        if let folder = spec.workingDirectory, Self.path(folder, liesIn: top) {
            let logical = project == nil ? top : spec.localPaths.dropFirst().first ?? top
            spec.environment = BundleWriter.merge(
                ["PWD=\(logical)\(folder.dropFirst(top.count))"], spec.environment)
        }
        return spec
    }

    /// The container paths at which `/work` or its folders appear, the most specific first.
    func names(ofWork work: [String]) -> WorkNames {
        var names = WorkNames(top: Files.path(work))
        if let project { names.add(Files.path(project), for: "") }
        if isInWork, let folder { names.add(Files.path(folder), for: TaskFiles.homeFolder) }
        for place in outside {
            names.add(Files.path(place), for: TaskFiles.outsideFolder + Files.path(place))
        }
        return names
    }

    /// Whether later attempts begin with the task's files, which must then lie in `/work`.
    private static func passesFilesOn(_ spec: TaskSpec) -> Bool {
        spec.checkpoint != nil || spec.files?.carried != nil
    }

    private mutating func mountOutside(
        for spec: TaskSpec, work: RootTree.Mount, in tree: inout RootTree
    ) {
        guard let top = work.source.map({ "\($0)/\(TaskFiles.outsideFolder)" }),
            Files.status(top)?.isDirectory != false
        else { return }
        let named = Self.passesFilesOn(spec) ? spec.outsidePaths.compactMap(tree.resolve) : []
        // The outermost folder that the container lacks is mounted, so that a program can rename in it.
        var pending: [[String]] = [[]]
        while let parent = pending.popLast(), outside.count < TaskSpec.homePathsMax {
            let wanted = named.filter { $0.count > parent.count + 1 && $0.starts(with: parent) }
            let names = Files.names(in: top + Files.path(parent)) + wanted.map { $0[parent.count] }
            for place in Set(names).sorted().map({ parent + [$0] }) {
                let (path, source) = (Files.path(place), top + Files.path(place))
                guard Files.status(source)?.isDirectory != false, tree.resolve(path) == place,
                    tree.holder(of: place) == nil, place != folder
                else { continue }
                if Self.isFree(place, for: spec, in: tree), Self.isEmpty(place, in: tree),
                    folder?.starts(with: place) != true, !tree.hasLink(below: place)
                {
                    outside.append(place)
                    tree.mount(Files.exists(source) ? source : nil, at: path, isReadOnly: false)
                } else {
                    pending.append(place)
                }
            }
        }
    }

    private mutating func mountFolder(
        for spec: TaskSpec, work: RootTree.Mount, in tree: inout RootTree
    )
        throws(RunnerError)
    {
        // Even without uploaded home files, `/work` may have a home folder from a parent task's
        // outputs. That folder must not be a symlink.
        let source = work.source.map { "\($0)/\(TaskFiles.homeFolder)" }
        let status = source.flatMap(Files.status)
        let isNeeded = status?.isDirectory == true || variable != nil && Self.passesFilesOn(spec)
        guard isNeeded || !spec.homePaths.isEmpty else { return }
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

    /// Whether a mount at `place` neither hides nor lies inside a path that the container needs.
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
