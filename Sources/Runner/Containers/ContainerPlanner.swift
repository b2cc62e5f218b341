import Glibc
import Model

/// Resolves and checks what a task asks for, and acquires its root file system and devices.
///
/// This runs before the container takes a launch slot, because unpacking a large image is slow, and
/// an unreachable network volume may hang forever.
struct ContainerPlanner {
    let bundles: BundleWriter
    let images: ContainerImages
    let hostRoot: HostRootfs
    let devices: DeviceClaims
    let rootMapping: RootMapping

    /// Resolves and checks a spec, and acquires its root file system and devices.
    ///
    /// - Throws: `ContainerFailure` (the task's fault), `RunnerError` (the node's), or `EarlyEnd`.
    func plan(
        _ wanted: TaskSpec, _ chosen: [Device], _ paths: ContainerPaths, _ notes: inout [String]
    ) throws -> ContainerPlan {
        // The account may have changed since the node claimed the task.
        if let mismatch = wanted.namedUser?.mismatchHere {
            throw EarlyEnd(.declined("UID \(mismatch.user.id) belongs to \(mismatch.holder) here"))
        }
        if wanted.options.hasUserNamespace, !KernelSupport.allowsUserNamespaces {
            throw EarlyEnd(.declined("user namespaces were turned off on its node"))
        }
        let mapped = try rootMapping.apply(to: wanted, paths, &notes)
        let settled = try bundles.confined(try bundles.settleRoot(of: mapped))
        var spec = try images.resolve(settled, paths, &notes)
        let part = spec.resources.gpuMebibytes
        var edits = try devices.claim(
            chosen, part: part, for: paths, usesHost: bundles.usesHost(spec))
        if spec.ranks != nil { edits.addFabric() }
        spec.environment = edits.environment(between: spec.environment, and: wanted.environment)
        spec.environment += GPUPartDefaults.settings(for: part, beside: spec.environment)
        Rank(spec)?.describe(in: &spec, below: wanted.environment, &notes)
        if spec.options.hostname == ContainerOptions.nodeHostname {
            spec.options.hostname = bundles.configuration.nodeName
        }
        if spec.options.hasUserNamespace { letThrough(to: paths) }
        var plan = try plan(spec, devices: edits, for: paths.id)
        if let spec = plan.specWithFiles(of: wanted) {
            plan = try plan.mountingWork(paths.work, for: spec)
        }
        if let locale = try LocaleFallback.apply(to: &plan) {
            try Files.write(text: locale, to: paths.missingLocaleFile)
        }
        try bundles.checkSettings(plan)
        try bundles.checkSystemFiles(plan)
        try bundles.checkAccount(of: plan, isRootOnHost: wanted.rootfs.directoryPath != nil)
        if plan.work == nil { try bundles.checkProgram(plan) }
        notes += try bundles.notes(on: plan)
        try devices.record(groups: bundles.deviceGroups(plan), paths)
        return plan
    }

    /// Resolves a spec's paths and user on this node.
    func plan(
        _ spec: TaskSpec, devices: DeviceEdits = DeviceEdits(), for id: ContainerID
    ) throws -> ContainerPlan {
        let skeleton = try bundles.usesHost(spec) ? hostRoot.acquire(for: id) : nil
        return try bundles.plan(spec, skeleton: skeleton, devices: devices)
    }

    /// Makes the bundle and its parent directories traversable from the task's user namespace.
    ///
    /// Other files in those directories remain accessible only to the node's user.
    private func letThrough(to paths: ContainerPaths) {
        var directory = paths.bundle
        while directory.count > "/run".count, let slash = directory.lastIndex(of: "/") {
            chmod(directory, 0o711)
            directory = String(directory[..<slash])
        }
    }
}
