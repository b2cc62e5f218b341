import Glibc
import Model

/// The container paths of a task's installed folders, their symlinks, and its data sets.
struct SoftwareMounts {
    /// The layers of one overlay, which the launcher assembles and the runtime mounts.
    struct Stack {
        let target: [String]
        /// The overlay's layers, topmost first.
        let layers: [String]
        var isDataSet = false
    }

    /// A symlink or mount point to create before the container.
    private struct Addition {
        let path: [String]
        let linkTarget: String?
    }

    private(set) var folders: [Stack] = []
    /// The read-only host folders that need an overlay so that symlinks or mount points can be
    /// added to them; parent folders come first.
    private(set) var extended: [[String]] = []
    private var inRoot: [Addition] = []
    private var inWork: [Addition] = []
    private var inHost: [(directory: [String], addition: Addition)] = []
    /// The overlays through which `RootTree` reads the installed folders, retained so that they
    /// stay mounted.
    private var views: [Overlay] = []
    private let hostBinds: [String]
    /// Whether each installed folder gets a private writable overlay, so that lock files work.
    let isWritable: Bool

    /// Starts empty; `hostBinds` are the host directories mounted at their own paths.
    init(hostBinds: [String], isWritable: Bool) {
        (self.hostBinds, self.isWritable) = (hostBinds, isWritable)
    }

    /// The links in `/work`, which do not count as outputs.
    var linksInWork: [[String]] { inWork.map(\.path) }

    /// Adds the symlinks of `software` to `tree`; call this before adding volumes, whose mount
    /// points may resolve through those symlinks.
    mutating func addLinks(of software: TaskSoftware, to tree: inout RootTree, work: [String])
        throws(RunnerError)
    {
        for link in software.links {
            var names = Files.components(link.path)
            guard let name = names.popLast(), let parent = tree.resolve(Files.path(names)),
                Self.isAllowed(parent + [name])
            else {
                throw RunnerError("cannot make a link at \(link.path)")
            }
            let path = parent + [name]
            // Skip the link if the image or the uploaded files already contain it.
            if tree.linkTarget(at: path) == link.target { continue }
            let addition = Addition(path: path, linkTarget: link.target)
            if path.starts(with: work) {
                guard tree.entry(Files.path(path)) == nil, tree.linkTarget(at: path) == nil else {
                    throw RunnerError(
                        "the environment needs a link at \(link.path), where the task has a file "
                            + "of its own; move the project out of \(TaskFiles.directory)")
                }
                inWork.append(addition)
            } else if let mount = tree.holder(of: parent), mount.isReadOnly {
                try extend(mount, with: addition)
            } else {
                inRoot.append(addition)
            }
            tree.addLink(at: path, to: link.target)
        }
    }

    /// Mounts installed folders and data sets after all other mounts, each from its `layers`.
    mutating func addFolders(
        of spec: TaskSpec, layers: [[String]], to tree: inout RootTree,
        volumes: [String],
        home: TaskHome
    ) throws(RunnerError) {
        for link in inRoot {
            guard let mount = tree.holder(of: link.path), !home.isBackedByWork(mount) else {
                continue
            }
            throw RunnerError(
                "the \(mount.source == nil ? "tmpfs" : "volume") at \(Files.path(mount.target)) "
                    + "would hide the link at \(Files.path(link.path)) that the environment "
                    + "needs; mount it elsewhere")
        }
        for (folder, layers) in zip(spec.mountedFolders, layers) {
            guard let target = tree.resolve(folder.path), Self.isAllowed(target) else {
                throw RunnerError("cannot mount a folder at \(folder.path)")
            }
            guard tree.entry(folder.path)?.isDirectory != false else {
                throw RunnerError("cannot mount \(folder.path): the container has a file there")
            }
            if let inner = tree.mounts.first(where: { $0.target.starts(with: target) }) {
                throw RunnerError(
                    "\(folder.path) would hide the container's \(Files.path(inner.target)); send "
                        + "a folder below or beside it")
            }
            if tree.entry(folder.path) == nil, let mount = tree.holder(of: target) {
                if mount.source.map(volumes.contains) == true {
                    throw RunnerError(
                        "\(folder.path) is not in the volume at \(Files.path(mount.target)), and "
                            + "cannot be mounted there; mount the volume elsewhere")
                }
                if mount.isReadOnly {
                    try extend(mount, with: Addition(path: target, linkTarget: nil))
                }
            }
            let view = try Overlay(layers: layers)
            let isDataSet = spec.data.contains { $0.path == folder.path }
            // A part of a model must not hide the whole one in the lasting cache.
            if !isDataSet, let cache = home.cache, target.starts(with: cache.target),
                let sent = ModelCopy(below: "\(view.path)/."),
                sent.isPart(
                    of: ModelCopy(at: target.dropFirst(cache.target.count), below: cache.source))
            {
                continue
            }
            views.append(view)
            folders.append(Stack(target: target, layers: layers, isDataSet: isDataSet))
            tree.mount(view.path, at: folder.path, isReadOnly: !isWritable)
        }
    }

    /// Rejects `/proc`, `/sys` and `/dev`, whose mounts the runtime relies on.
    private static func isAllowed(_ resolved: [String]) -> Bool {
        resolved.first.map { !["proc", "sys", "dev"].contains($0) } ?? false
    }

    /// Adds a symlink or mount point inside a read-only mount, by overlaying its nearest existing
    /// parent directory.
    ///
    /// The overlay replaces that directory's permissions, so the directory must be world-readable.
    private mutating func extend(_ mount: RootTree.Mount, with addition: Addition)
        throws(RunnerError)
    {
        var directory = Array(addition.path.dropLast())
        while directory.count > mount.target.count, !Files.exists(Files.path(directory)) {
            directory.removeLast()
        }
        let top = Files.path(mount.target)
        guard hostBinds.contains(top), mount.source == Files.realPath(top),
            let mode = Files.status(Files.realPath(Files.path(directory)))?.st_mode,
            mode & (S_IFMT | 0o005) == S_IFDIR | 0o005
        else {
            throw RunnerError(
                "cannot make \(Files.path(addition.path)): the container has \(top) read-only")
        }
        inHost.append((directory, addition))
        if !extended.contains(directory) { extended.append(directory) }
        extended.sort { $0.count < $1.count }
    }

    /// The overlays that add symlinks or mount points to read-only host directories.
    func extensions(_ paths: ContainerPaths) -> [Stack] {
        extended.enumerated().map {
            Stack(target: $1, layers: ["\(paths.layer)/added-\($0)", Files.path($1)])
        }
    }

    /// Creates the software's symlinks and mount points.
    ///
    /// `makeDirectory` creates a folder in the container, and returns its path on the host.
    func write(
        _ paths: ContainerPaths, workTarget: [String],
        makeDirectory: (String) throws(RunnerError) -> String?
    ) throws(RunnerError) {
        func make(_ addition: Addition, in directory: String?) throws(RunnerError) {
            let path = directory.map { "\($0)/\(addition.path.last ?? "")" } ?? ""
            let result = addition.linkTarget.map { symlink($0, path) } ?? mkdir(path, 0o755)
            guard result == 0 else { throw Files.failure("create", Files.path(addition.path)) }
        }
        for link in inRoot {
            let parent = link.path.dropLast()
            try make(
                link,
                in: parent.isEmpty ? "\(paths.layer)/upper" : try makeDirectory(Files.path(parent)))
        }
        for link in inWork {
            let parent = link.path.dropLast().dropFirst(workTarget.count)
            try make(link, in: paths.work.root + Files.path(parent))
        }
        if isWritable { try makeUpperLayers(paths) }
        for stack in extensions(paths) {
            for (directory, addition) in inHost where directory == stack.target {
                var parent = stack.layers[0]
                for name in [""] + addition.path.dropLast().dropFirst(directory.count) {
                    parent += "/\(name)"
                    mkdir(parent, 0o755)
                    chmod(parent, 0o755)
                }
                try make(addition, in: parent)
            }
        }
    }

    private func makeUpperLayers(_ paths: ContainerPaths) throws(RunnerError) {
        for (index, folder) in folders.enumerated() {
            let layer = "\(paths.softwareLayers)/\(index)"
            for name in ["upper", "work"] { try Files.makeDirectory("\(layer)/\(name)") }
            try Files.write(text: Files.path(folder.target), to: "\(layer)/place")
            if folder.isDataSet { try DataChanges.record(folder.layers, in: layer) }
            // Copy the folder's owner, mode and times to `upper`, from which the overlay's root
            // takes them.
            guard let top = Files.status(folder.layers[0]) else { continue }
            _ = chown("\(layer)/upper", top.st_uid, top.st_gid)
            chmod("\(layer)/upper", top.st_mode & 0o7777)
            utimensat(AT_FDCWD, "\(layer)/upper", [top.st_atim, top.st_mtim], 0)
        }
    }
}

extension ContainerPlan {
    /// Lists the software overlays with their mount points: first the overlays on host directories,
    /// then those for installed folders.
    func stacks(_ paths: ContainerPaths) -> [(stack: SoftwareMounts.Stack, pin: String)] {
        (software.extensions(paths) + software.folders).enumerated().map {
            ($1, "\(paths.bundle)/stack-\($0)")
        }
    }

    /// The launcher's options that mount `/work` and the installed folders.
    ///
    /// They must follow the options for the root overlay, which apply the `--userns` ID mapping to
    /// the writable layer.
    func fileArguments(_ paths: ContainerPaths) -> [String] {
        guard work != nil else { return [] }
        func joined(_ layers: [String]) -> String {
            layers.map(Files.realPath).joined(separator: ":")
        }
        let (folder, layers) = (paths.work, paths.work.inputLayers)
        let observing = home.isInWork ? HomeLookups(of: paths).layerArguments : []
        var arguments =
            layers.isEmpty
            ? ["--pin", Files.realPath(folder.root), paths.workPin]
            : observing + [
                "--work", joined(layers), folder.root, folder.overlayWork, paths.workPin,
            ]
        for (index, (stack, pin)) in stacks(paths).enumerated() {
            let own = index - software.extended.count
            guard own >= 0, software.isWritable else {
                arguments += [own < 0 ? "--stack" : "--own-stack", joined(stack.layers), pin]
                continue
            }
            let layer = "\(paths.softwareLayers)/\(own)"
            arguments += ["--inputs", joined(stack.layers), "\(layer)/upper", "\(layer)/work", pin]
        }
        let source = "\(Files.realPath(paths.bundle))/\(Files.components(paths.workPin).last ?? "")"
        for (index, place) in home.outside.enumerated() {
            let inside = Files.path([TaskFiles.outsideFolder] + place)
            arguments += ["--pin", source + inside, paths.outsidePin(index)]
        }
        if layers.isEmpty, !observing.isEmpty {
            let upper = "\(Files.realPath(folder.root))/\(TaskFiles.homeFolder)"
            arguments += ["--home", upper, Files.realPath(folder.homeOverlayWork), paths.homePin]
        } else if home.isInWork {
            arguments += ["--pin", "\(source)/\(TaskFiles.homeFolder)", paths.homePin]
        }
        if let cache = home.cache { arguments += ["--pin", cache.source, paths.cachePin] }
        return arguments
    }
}
