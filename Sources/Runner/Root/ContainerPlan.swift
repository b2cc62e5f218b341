import Model

/// A task's spec, with everything that it names looked up on this node.
struct ContainerPlan {
    let spec: TaskSpec
    /// The directory below the writable layer, with all links resolved.
    let lower: String
    /// The host's directories that are mounted read-only at their own paths.
    let hostBinds: [String]
    /// The real source of each volume.
    let volumeSources: [String]
    /// The files as the task will see them, mounts included.
    let tree: RootTree
    let account: TaskAccount

    /// The host name that the task sees.
    var hostname: String { spec.options.hostname ?? "magpie" }

    /// - Throws: `RunnerError` when the root file system does not know the task's user.
    init(
        _ spec: TaskSpec, lower: String, hostBinds: [String], volumeSources: [String]
    ) throws(RunnerError) {
        self.spec = spec
        self.lower = lower
        self.hostBinds = hostBinds
        self.volumeSources = volumeSources
        var tree = RootTree(lower)
        account = try TaskAccount(spec.options.user, in: tree)
        for path in hostBinds { tree.mount(Files.realPath(path), at: path, isReadOnly: true) }
        for tmpfs in ContainerPlan.tmpfs(of: spec) {
            tree.mount(nil, at: tmpfs.target, isReadOnly: false)
        }
        for (volume, source) in zip(spec.volumes, volumeSources) {
            tree.mount(source, at: volume.target, isReadOnly: volume.isReadOnly)
        }
        self.tree = tree
    }

    /// The task's file systems in memory, outer ones first so that they hide no inner ones.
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
