import Model

/// What a container's devices add to its bundle.
struct DeviceEdits {
    private(set) var environment: [String] = []
    private(set) var nodes: [DeviceNode] = []
    private(set) var mounts: [OCIConfiguration.Mount] = []
    private(set) var hooks: [CDISpec.Hook] = []
    private(set) var groups: [UInt32] = []
    /// The named resources, such as `gpu`, that the devices belong to.
    private(set) var resources: Set<String> = []
    /// The devices' mounts and links that were skipped, as they can't be created in the container.
    private(set) var skippedFiles: [String] = []
    /// Whether the task sees the host's GPU driver, and so needs no files from NVIDIA's CDI spec.
    private(set) var hasHostDriver = false

    /// NVIDIA's hooks that install the driver's libraries in an image.
    private static let libraryHooks = ["update-ldcache", "enable-cuda-compat"]

    init() {}

    /// Collects the spec-wide CDI edits, then those of each device.
    ///
    /// - Throws: `RunnerError` when the host lacks a file that they need, as after a driver
    ///   upgrade.
    init(for devices: [DeviceCatalog.Entry], usesHost: Bool = false) throws(RunnerError) {
        var files: Set<String> = []
        hasHostDriver = usesHost && devices.allSatisfy { $0.spec.kind == "nvidia.com/gpu" }
        for device in devices {
            resources.insert(device.spec.resource)
            do throws(RunnerError) {
                if files.insert(device.file).inserted { try add(device.spec.edits) }
                try add(device.edits)
            } catch {
                throw RunnerError(
                    "cannot apply the CDI spec \(device.file): \(error); check the driver, or "
                        + "generate the spec again")
            }
        }
        guard !devices.isEmpty else { return }
        // Add the driver's control nodes, since an older spec may lack some.
        if devices.contains(where: { $0.minor != nil }) { add(hostNodes: GPUDriver.controlNodes) }
        environment.append("MAGPIE_DEVICES=\(devices.map(\.name).joined(separator: ","))")
    }

    /// Adds the RDMA devices that every user of the host may open.
    mutating func addFabric() {
        let paths = Files.names(in: "/dev/infiniband").filter {
            $0.hasPrefix("uverbs") || $0 == "rdma_cm"
        }.map { "/dev/infiniband/\($0)" }
        add(hostNodes: paths.filter { (Files.permissions($0) ?? 0) & 0o006 == 0o006 })
    }

    private mutating func add(hostNodes paths: [String]) {
        let missing = paths.filter { path in !nodes.contains { $0.description.path == path } }
        nodes += missing.compactMap { try? DeviceNode(CDISpec.Node($0)) }
    }

    private mutating func add(_ edits: CDISpec.Edits) throws(RunnerError) {
        environment += edits.environment
        for node in try edits.nodes.map(DeviceNode.init) {
            let path = node.description.path
            if let other = nodes.first(where: { $0.description.path == path }) {
                guard other.identity == node.identity else {
                    throw RunnerError("two device nodes have the path \(path)")
                }
            } else {
                nodes.append(node)
            }
        }
        for mount in edits.mounts {
            guard !mount.isBind || Files.exists(mount.source) else {
                if hasHostDriver { continue }
                throw RunnerError("\(mount.source) does not exist")
            }
            mounts = mounts.filter { $0.destination != mount.destination } + [mount]
        }
        for hook in edits.hooks where !hooks.contains(hook) {
            // A `startContainer` hook's path is in the container, so it cannot be checked here.
            guard hook.stage == "startContainer" || Files.isExecutable(hook.call.path) else {
                if hasHostDriver { continue }
                throw RunnerError("the hook \(hook.call.path) is not an executable file")
            }
            hooks.append(hook)
        }
        for group in edits.groups where !groups.contains(group) { groups.append(group) }
    }

    /// Merges environment variables in order of rising precedence: image, devices, user.
    func environment(between image: [String], and user: [String]) -> [String] {
        environment.isEmpty ? image : BundleWriter.merge(image, environment + user)
    }

    /// Adds the devices' mounts to `tree`, dropping CDI edits that write to read-only host folders.
    ///
    /// A task without an image does not need those edits: the host's `/usr` already has the GPU
    /// driver's libraries and links, and the task's `/etc` has the host's library cache.
    mutating func fit(into tree: inout RootTree) {
        let root = tree
        func isReadOnly(_ path: String) -> Bool {
            let resolved = root.resolve(path) ?? []
            return root.mounts.contains { resolved.starts(with: $0.target) }
        }
        // Mount parents first, so that they do not hide nested mounts.
        let wanted = mounts.sorted {
            Files.components($0.destination).count < Files.components($1.destination).count
        }
        mounts = []
        for mount in wanted {
            let source = mount.isBind ? Files.realPath(mount.source) : nil
            if isReadOnly(mount.destination) {
                if source == Files.realPath(mount.destination) { continue }
                guard root.entry(mount.destination) != nil else {
                    skippedFiles.append(mount.destination)
                    continue
                }
            }
            tree.mount(source, at: mount.destination, isReadOnly: mount.options.contains("ro"))
            mounts.append(mount)
        }
        guard !root.mounts.isEmpty else { return }
        hooks.removeAll { $0.call.args.contains(where: Self.libraryHooks.contains) }
        var missing: [String] = []
        hooks = hooks.compactMap { hook in
            hook.withoutLinks { link in
                guard isReadOnly(Files.path(Files.components(link).dropLast())) else {
                    return false
                }
                if root.entry(link) == nil { missing.append(link) }
                return true
            }
        }
        skippedFiles += missing
    }
}

extension CDISpec.Hook {
    /// This `create-symlinks` hook without the dropped links; `nil` if no link is left.
    fileprivate func withoutLinks(where isDropped: (_ link: String) -> Bool) -> Self? {
        guard call.args.contains("create-symlinks") else { return self }
        var hook = self
        hook.call.args = []
        for word in call.args {
            let parts = word.split(separator: "::")
            if parts.count == 2, isDropped(String(parts[1])) {
                if hook.call.args.last == "--link" { hook.call.args.removeLast() }
            } else {
                hook.call.args.append(word)
            }
        }
        return hook == self || hook.call.args.contains { $0.contains("::") } ? hook : nil
    }
}
