import Model

/// A task's spec with its paths, user and devices resolved on this node.
struct ContainerPlan {
    var spec: TaskSpec
    /// The lower layer of the container's root overlay, with all symlinks resolved.
    let lower: String
    /// The host's directories that are mounted read-only at their own paths.
    let hostBinds: [String]
    /// The host path of each volume, with symlinks resolved.
    let volumeSources: [String]
    /// What the task's devices add to the container; their mounts precede the task's own.
    private(set) var devices: DeviceEdits
    /// The files as the task will see them, mounts included.
    var tree: RootTree
    let account: TaskAccount
    /// The mount at `/work`; `nil` for a task that runs without files.
    let work: RootTree.Mount?
    /// Keeps the overlay for `work` alive, if `/work` is layered over unpacked input trees.
    private var inputs: Overlay?
    /// The task's installed folders, once they are unpacked.
    private(set) var software: SoftwareMounts
    /// The container paths of the submitter's project, home folder and cache.
    private(set) var home: TaskHome
    /// Files of the node that are mounted last; read-only, except for `LeftoverNotes`.
    private(set) var ownFiles: [(source: String, target: String)] = []

    /// The host name that the task sees.
    var hostname: String { spec.options.hostname ?? "magpie" }

    /// Plans a container's mounts and user.
    ///
    /// - Throws: `RunnerError` if the task's user is unknown, or `/work` cannot be mounted.
    init(
        _ spec: TaskSpec, lower: String, hostBinds: [String], volumeSources: [String],
        devices: DeviceEdits, workSource: String? = nil, staged: StagedFiles? = nil
    ) throws(RunnerError) {
        self.lower = lower
        self.hostBinds = hostBinds
        software = SoftwareMounts(
            hostBinds: hostBinds,
            isWritable: staged?.canStack == true && !spec.options.isRootReadOnly)
        self.volumeSources = volumeSources
        self.devices = devices
        var tree = RootTree(lower, as: spec.account)
        let root = tree
        for path in hostBinds { tree.mount(Files.realPath(path), at: path, isReadOnly: true) }
        home = TaskHome(for: spec, in: &tree)
        account = try TaskAccount(spec.options.user, in: root, home: home.variable)
        self.devices.fit(into: &tree)
        work = try workSource.map { (source) throws(RunnerError) in
            try ContainerPlan.mountWork(source, in: &tree)
        }
        if let work { try home.mount(for: spec, work: work, in: &tree) }
        self.spec = work == nil ? spec : home.relocating(spec)
        if staged != nil, let installed = spec.software, let work {
            try software.addLinks(of: installed, to: &tree, work: work.target)
        }
        if let cache = staged?.cache { home.mountCache(cache, for: spec, in: &tree) }
        let earlierCount = tree.mounts.count
        for tmpfs in ContainerPlan.tmpfs(of: spec) {
            tree.mount(nil, at: tmpfs.target, isReadOnly: false)
        }
        for (volume, source) in zip(spec.volumes, volumeSources) {
            try tree.checkAccountReaches(volume.target, ifIn: volumeSources)
            tree.mount(source, at: volume.target, isReadOnly: volume.isReadOnly)
        }
        if let top = work?.target,
            let above = tree.mounts[earlierCount...].first(where: { top.starts(with: $0.target) })
        {
            throw RunnerError(
                "the \(above.source == nil ? "tmpfs" : "volume") at \(Files.path(above.target)) "
                    + "would hide the task's files in \(TaskFiles.directory); mount it elsewhere")
        }
        if let staged {
            try software.addFolders(
                of: spec, layers: staged.software, to: &tree, volumes: volumeSources,
                home: home)
        }
        self.tree = tree
    }

    /// A copy of the plan with `folder` mounted at `/work` and a new spec.
    func mountingWork(
        _ folder: WorkFolder, for spec: TaskSpec, staged: StagedFiles? = nil
    ) throws(ContainerFailure) -> ContainerPlan {
        do {
            let layers = folder.inputLayers
            let inputs = layers.isEmpty ? nil : try Overlay(layers: layers)
            var plan = try ContainerPlan(
                spec, lower: lower, hostBinds: hostBinds, volumeSources: volumeSources,
                devices: devices, workSource: inputs?.path ?? Files.realPath(folder.root),
                staged: staged)
            plan.inputs = inputs
            return plan
        } catch {
            throw ContainerFailure(code: 125, message: "\(error)")
        }
    }

    /// Adds a mount of a host file or folder; `source` must contain no symlinks.
    mutating func mountOwn(_ source: String, at target: String) {
        ownFiles.append((source, target))
        tree.mount(source, at: target, isReadOnly: target != LeftoverNotes.target)
    }

    private static func mountWork(
        _ source: String, in tree: inout RootTree
    ) throws(RunnerError) -> RootTree.Mount {
        let path = TaskFiles.directory
        guard let target = tree.resolve(path), !target.isEmpty,
            tree.entry(path)?.isDirectory != false
        else {
            throw RunnerError(
                "cannot mount the task's files: \(path) in its root file system is not a directory")
        }
        tree.mount(source, at: path, isReadOnly: false)
        return RootTree.Mount(target: target, source: source, isReadOnly: false)
    }

    /// The task's tmpfs mounts, outer ones first so that they hide no inner ones.
    ///
    /// `/tmp` is part of the writable layer, unless that is read-only.
    static func tmpfs(of spec: TaskSpec) -> [TmpfsMount] {
        var mounts = spec.options.tmpfs
        if spec.options.isRootReadOnly, !mounts.contains(where: { $0.target == "/tmp" }) {
            mounts.append(TmpfsMount(target: "/tmp"))
        }
        return mounts.sorted { $0.target < $1.target }
    }
}

/// What the node has prepared for a task besides its `/work`.
struct StagedFiles {
    /// The layers of each of `TaskSpec.mountedFolders`, topmost first.
    var software: [[String]] = []
    /// Whether this node can mount a writable overlay on the `software` layers.
    var canStack = false
    /// The host folder of the persistent `~/.cache`, if the task gets one.
    var cache: String?
}
