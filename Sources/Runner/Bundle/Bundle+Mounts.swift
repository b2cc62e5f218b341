import Foundation
import Model

extension BundleWriter {
    func mounts(_ plan: ContainerPlan, _ paths: ContainerPaths) -> [OCIConfiguration.Mount] {
        let spec = plan.spec
        var mounts = kernelMounts(spec)
        mounts += plan.hostBinds.map {
            mount($0, "bind", $0, readOnlyBind($0) + ["nosuid", "nodev"])
        }
        let stacks = plan.stacks(paths).map {
            mount(
                Files.path($0.stack.target), "bind", $0.pin,
                ["bind", "ro", "rprivate", "nosuid", "nodev"])
        }
        mounts += stacks.prefix(plan.software.extended.count)
        mounts += deviceMounts(plan, paths)
        if plan.work != nil {
            let options = ["rbind", "rw", "nosuid", "nodev"]
            mounts.append(mount(TaskFiles.directory, "bind", paths.workPin, options))
        }
        for target in ContainerPlan.tmpfs(of: spec) {
            mounts.removeAll { $0.destination == target.target }
            let size = target.sizeBytes.map { ["size=\($0)"] } ?? []
            mounts.append(
                mount(target.target, "tmpfs", "tmpfs", ["nosuid", "nodev", "mode=1777"] + size))
        }
        for (index, volume) in spec.volumes.enumerated() {
            // Avoid `rro`, which can fail for root on NFS; the launcher made submounts read-only.
            let options =
                volume.isReadOnly ? ["rbind", "ro", "rprivate"] : ["rbind", "rw", "rslave"]
            mounts.append(
                mount(
                    volume.target, "bind", paths.volume(index), options + ["nosuid", "nodev"]))
        }
        mounts += stacks.dropFirst(plan.software.extended.count)
        for (index, file) in plan.ownFiles.enumerated() {
            let access = file.target == LeftoverNotes.target ? "rw" : "ro"
            let options = ["bind", access, "nosuid", "nodev"]
            mounts.append(mount(file.target, "bind", paths.ownFile(index), options))
        }
        return mounts
    }

    private func kernelMounts(_ spec: TaskSpec) -> [OCIConfiguration.Mount] {
        let shmSize = spec.options.shmSizeBytes ?? memorySizeBytes(of: spec)
        return [
            mount("/proc", "proc", "proc", ["nosuid", "noexec", "nodev"]),
            mount("/dev", "tmpfs", "tmpfs", ["nosuid", "strictatime", "mode=755", "size=65536k"]),
            mount(
                "/dev/pts", "devpts", "devpts",
                ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620"]),
            mount(
                "/dev/shm", "tmpfs", "shm",
                ["nosuid", "noexec", "nodev", "mode=1777", "size=\(shmSize)"]),
            mount("/dev/mqueue", "mqueue", "mqueue", ["nosuid", "noexec", "nodev"]),
            systemMount(spec),
        ] + (cgroups.isUsable ? [cgroupMount] : [])
    }

    /// The size for `/dev/shm`: the most memory that the task can get.
    ///
    /// A tmpfs without a size reports no free space, and programs then avoid it.
    private func memorySizeBytes(of spec: TaskSpec) -> UInt64 {
        let machine = ProcessInfo.processInfo.physicalMemory
        guard cgroups.isUsable else { return machine }
        return spec.unnamedLimits.contains(.memory)
            ? configuration.capacity?.memoryBytes ?? machine : spec.resources.memoryBytes
    }

    /// The task's own cgroup, from which Java, Go, .NET and others learn their limits.
    private var cgroupMount: OCIConfiguration.Mount {
        mount(Cgroups.root, "cgroup", "cgroup", ["nosuid", "noexec", "nodev", "relatime", "ro"])
    }

    /// The `/sys` mount; a user namespace can mount sysfs only for its own network namespace.
    private func systemMount(_ spec: TaskSpec) -> OCIConfiguration.Mount {
        let options = ["nosuid", "noexec", "nodev"]
        return spec.options.network == .host && hasUserNamespace(spec)
            ? mount("/sys", "bind", "/sys", ["rbind", "rro", "rprivate"] + options)
            : mount("/sys", "sysfs", "sysfs", options + ["ro"])
    }

    private func mount(
        _ target: String, _ type: String, _ source: String, _ options: [String]
    ) -> OCIConfiguration.Mount {
        .init(destination: target, type: type, source: source, options: options)
    }

    /// Options for a read-only bind that covers submounts; crun accepts `rro` only for directories.
    private func readOnlyBind(_ source: String) -> [String] {
        Files.isDirectory(source) ? ["rbind", "rro", "rprivate"] : ["bind", "ro"]
    }
}
