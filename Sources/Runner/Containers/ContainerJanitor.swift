import Glibc
import Model

/// Creates the runner's directories, and removes leftovers of containers and earlier daemons.
///
/// A container's OCI bundle is created before its other files, and only its exit file is removed
/// later than the bundle. So files without a bundle are orphans, left by a reboot (which empties
/// `/run`) or an interrupted removal.
struct ContainerJanitor {
    let runtime: ContainerRuntime
    let quota: DiskQuota
    let work: ContainerWork
    /// Removes large directories in the background.
    let sweep = BlockingQueue(width: 1)

    /// How long killed processes may take to leave their control group.
    private static let lastBreathMax: Duration = .seconds(5)

    private var configuration: RunnerConfiguration { runtime.configuration }
    private var cgroups: Cgroups { runtime.processes.cgroups }
    /// The trash folder for writable layers left by an earlier daemon.
    var trash: Trash { Trash(directory: "\(configuration.dataDirectory)/layers/trash") }

    /// The containers that have bundles.
    var containers: [ContainerID] {
        Files.names(in: "\(configuration.runDirectory)/bundles").compactMap { ContainerID($0) }
    }

    static func makeDirectories(_ configuration: RunnerConfiguration) throws(RunnerError) {
        try claim(configuration)
        for name in ["bundles", "calls", "exits", "runtime"] {
            try Files.makeDirectory("\(configuration.runDirectory)/\(name)")
        }
        for name in ["layers", "logs"] {
            try Files.makeDirectory("\(configuration.dataDirectory)/\(name)")
        }
    }

    /// Removes a container except its log; `KeptWork` may keep its `/work`.
    func remove(_ paths: ContainerPaths) {
        // Without a bundle (as on a repeated removal), assume that the program ran.
        let mayHaveRun = paths.wasStarted || !Files.exists(paths.bundle)
        // If the namespace is dead, remove the cgroup and the runtime's state files directly.
        // Otherwise have the runtime delete the container.
        let isGone = paths.sandbox == nil && removeGroup(of: paths)
        if !isGone, Files.isDirectory(paths.bundle) {
            runtime.delete(paths)
            removeGroup(of: paths)
        }
        Files.remove(paths.runtime)
        quota.lift(of: paths)
        // Rename atomically: a restarted daemon would misread a half-removed bundle.
        let isAway = rename(paths.bundle, paths.removedBundle) == 0
        Files.remove(isAway ? paths.removedBundle : paths.bundle)
        work.removeLayer(paths, mayHaveRun: mayHaveRun)
        Files.remove(paths.exitFile)
    }

    /// Removes files and cgroups that belong to no container; call it before creating containers.
    ///
    /// Writable layers are deleted in the background, so that the lease does not expire at startup.
    func removeOrphans() {
        let names = Files.names(in: "\(configuration.runDirectory)/bundles")
        // Finish interrupted removals of bundles.
        for name in names where ContainerID(name) == nil {
            Files.remove("\(configuration.runDirectory)/bundles/\(name)")
        }
        let places = [
            Files.names(in: "\(configuration.runDirectory)/runtime"),
            Files.names(in: "\(configuration.runDirectory)/exits"),
            Files.names(in: "\(configuration.dataDirectory)/layers"),
            cgroups.names(below: configuration.nodeGroup),
            cgroups.names(below: configuration.sharedGroup),
        ]
        let found = Set(places.joined().compactMap { ContainerID($0) })
        for id in found.subtracting(containers).sorted() {
            removeOrphan(ContainerPaths(id, configuration))
        }
        if !trash.isEmpty { sweep.add { [trash] in trash.empty() } }
    }

    /// Removes the run directory if it has no container; the next runner recreates it.
    func removeIfUnused() {
        let directory = configuration.runDirectory
        guard rmdir("\(directory)/bundles") == 0 else { return }
        for name in ["/calls", "/exits", "/runtime"] { rmdir(directory + name) }
        if configuration.rootlessUser != nil { unlink(RootlessUser.mark(in: directory)) }
        rmdir(directory)
    }

    /// Removes the node's cgroup and directories, once its containers are removed.
    ///
    /// `keepsFiles` spares the kept folders, and the unpacked inputs that those depend on.
    func purge(keepsFiles: Bool) {
        // Retry: monitors that were just killed may use the cgroup and directories until they exit.
        let end = ContinuousClock.now + Self.lastBreathMax
        while !cgroups.remove(configuration.nodeGroup), ContinuousClock.now < end {
            usleep(10_000)
        }
        // Finish background work, which would die with this process.
        sweep.waitUntilEmpty()
        work.kept.waitUntilIdle()
        let data = configuration.dataDirectory
        Files.remove("\(data)/layers")
        if !keepsFiles { Files.remove(WorkFolders.keptDirectory(in: data)) }
        if WorkFolders.treesInUse(in: data).isEmpty {
            Files.remove(UnpackedTrees.directory(in: data))
        }
        Files.remove(configuration.runDirectory)
    }

    /// Creates a rootless node's run directory, and removes the run directories of earlier boots.
    ///
    /// - Throws: `RunnerError` if the daemon runs as root but finds a rootless daemon's containers.
    private static func claim(_ configuration: RunnerConfiguration) throws(RunnerError) {
        let runDirectory = RunnerConfiguration.rootlessRunDirectory(
            for: configuration.dataDirectory)
        guard configuration.rootlessUser != nil else {
            guard Files.names(in: "\(runDirectory)/bundles").isEmpty else {
                throw RunnerError(
                    "--data-dir \(configuration.dataDirectory): has containers of a rootless "
                        + "daemon; run the daemon as that daemon's user, or remove them with "
                        + "`daemon purge` as that user")
            }
            return
        }
        let parts = runDirectory.split(separator: "/", omittingEmptySubsequences: false)
        let above = parts.dropLast().joined(separator: "/")
        for name in Files.names(in: above) where name != parts.last.map(String.init) {
            Files.remove("\(above)/\(name)")
        }
        try Files.makeDirectory(runDirectory)
        try RootlessUser.leaveMark(in: runDirectory)
    }

    private func removeOrphan(_ paths: ContainerPaths) {
        // Skip the runtime if its state and the processes are gone, as after a reboot.
        if Files.exists(paths.runtime) || !runtime.processes.all(of: paths).isEmpty {
            runtime.destroy(paths)
        }
        removeGroup(of: paths)
        Files.remove(paths.runtime)
        quota.lift(of: paths)
        work.kept.release(paths, mayHaveRun: true)
        do {
            try trash.take(paths.layer)
        } catch {
            // Moving the layer to the trash can fail on a full disk. Deleting it in place is safe,
            // since its path is never reused.
            sweep.add { Files.remove(paths.layer) }
        }
        Files.remove(paths.exitFile)
    }

    /// Removes a container's cgroup; returns whether it is gone.
    @discardableResult
    private func removeGroup(of paths: ContainerPaths) -> Bool {
        [paths.sharedGroup, paths.ownGroup].map(cgroups.remove).allSatisfy { $0 }
    }
}
