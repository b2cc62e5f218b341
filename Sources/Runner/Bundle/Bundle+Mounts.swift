import Foundation
import Model

extension BundleWriter {
    func mounts(_ plan: ContainerPlan, _ paths: ContainerPaths) -> [OCIConfiguration.Mount] {
        let spec = plan.spec
        var mounts = kernelMounts(spec)
        mounts += plan.hostBinds.map {
            mount($0, "bind", $0, readOnlyBind($0) + ["nosuid", "nodev"])
        }
        let stacks = plan.stacks(paths).enumerated().map { index, each in
            let isWritable = index >= plan.software.extended.count && plan.software.isWritable
            return mount(
                Files.path(each.stack.target), "bind", each.pin,
                ["bind", isWritable ? "rw" : "ro", "rprivate", "nosuid", "nodev"])
        }
        mounts += stacks.prefix(plan.software.extended.count)
        mounts += deviceMounts(plan, paths)
        if plan.work != nil {
            let options = ["rbind", "rw", "nosuid", "nodev"]
            mounts.append(mount(TaskFiles.directory, "bind", paths.workPin, options))
            mounts += homeMounts(plan.home, paths)
        }
        for target in ContainerPlan.tmpfs(of: spec) {
            mounts.removeAll { $0.destination == target.target }
            let size = target.sizeBytes.map { ["size=\($0)"] } ?? []
            mounts.append(
                mount(target.target, "tmpfs", "tmpfs", ["nosuid", "nodev", "mode=1777"] + size))
        }
        for (index, volume) in spec.volumes.enumerated() {
            // Avoid `rro` (recursive read-only), which can fail for root on NFS. The launcher has
            // already made the submounts read-only.
            let options =
                volume.isReadOnly ? ["rbind", "ro", "rprivate"] : ["rbind", "rw", "rslave"]
            mounts.append(
                mount(
                    volume.target, "bind", paths.volume(index), options + ["nosuid", "nodev"]))
        }
        mounts += stacks.dropFirst(plan.software.extended.count)
        mounts = mountingProjectTwice(mounts, plan)
        for (index, file) in plan.ownFiles.enumerated() {
            let access = file.target == LeftoverNotes.target ? "rw" : "ro"
            let options = ["bind", access, "nosuid", "nodev"]
            mounts.append(mount(file.target, "bind", paths.ownFile(index), options))
        }
        return mounts
    }

    private func homeMounts(_ home: TaskHome, _ paths: ContainerPaths) -> [OCIConfiguration.Mount] {
        let options = ["bind", "rw", "rprivate", "nosuid", "nodev"]
        var mounts = home.outside.enumerated().map {
            mount(Files.path($1), "bind", paths.outsidePin($0), options)
        }
        var masked = home.outside.isEmpty ? [] : [TaskFiles.outsideFolder]
        if home.isInWork, let folder = home.folder {
            mounts.append(mount(Files.path(folder), "bind", paths.homePin, options))
            masked.append(TaskFiles.homeFolder)
        }
        // The user's own project has no such folders.
        mounts += masked.map {
            mount(
                "\(TaskFiles.directory)/\($0)", "tmpfs", "tmpfs",
                ["ro", "nosuid", "nodev", "mode=755", "size=4k"])
        }
        if let cache = home.cache {
            mounts.append(mount(Files.path(cache.target), "bind", paths.cachePin, options))
        }
        return mounts
    }

    /// Mounts `/work` and its submounts a second time, at the submitter's project path.
    private func mountingProjectTwice(_ mounts: [OCIConfiguration.Mount], _ plan: ContainerPlan)
        -> [OCIConfiguration.Mount]
    {
        guard let project = plan.home.project, let work = plan.work?.target else { return mounts }
        var (mounts, repeated) = (mounts, [OCIConfiguration.Mount]())
        for (index, mount) in mounts.enumerated() {
            guard let place = plan.tree.resolve(mount.destination), place.starts(with: work) else {
                continue
            }
            mounts[index].destination = Files.path(place)
            repeated.append(mount)
            repeated[repeated.count - 1].destination = Files.path(
                project + place.dropFirst(work.count))
        }
        return mounts + repeated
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
            ? min(configuration.capacity?.memoryBytes ?? machine, spec.memoryCapBytes ?? .max)
            : spec.resources.memoryBytes
    }

    /// The mount of the task's own cgroup, from which Java, Go, .NET and others read their limits.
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
