import Glibc
import Model

/// Makes the runner's directories, and removes what containers and earlier daemons have left in them.
///
/// A container's bundle is made first and removed last but for its exit file, so that whatever has
/// no bundle belongs to no container: the machine was restarted (`/run` is empty then), or a removal
/// was cut short.
struct ContainerJanitor {
    let runtime: ContainerRuntime
    let quota: DiskQuota
    let work: ContainerWork
    /// Removes what is large, while the node goes on.
    let sweep = BlockingQueue(width: 1)

    /// How long killed processes may take to leave their control group.
    private static let lastBreathMax: Duration = .seconds(5)

    private var configuration: RunnerConfiguration { runtime.configuration }
    private var cgroups: Cgroups { runtime.processes.cgroups }
    /// The layers that an earlier daemon has left.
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

    /// Removes all of a container but its log, and hands its `/work` over.
    func remove(_ paths: ContainerPaths) {
        // Without a bundle, this is a repetition, or nobody knows.
        let mayHaveRun = paths.wasStarted || !Files.exists(paths.bundle)
        // Of a container whose namespace is dead the runtime has its groups and its notes, no more:
        // that takes no program. Otherwise it is asked to see to the rest.
        let isGone = paths.sandbox == nil && removeGroup(of: paths)
        if !isGone, Files.isDirectory(paths.bundle) {
            runtime.delete(paths)
            removeGroup(of: paths)
        }
        Files.remove(paths.runtime)
        quota.lift(of: paths)
        // In one step: half a bundle would tell a later daemon of another end.
        let isAway = rename(paths.bundle, paths.removedBundle) == 0
        Files.remove(isAway ? paths.removedBundle : paths.bundle)
        work.removeLayer(paths, mayHaveRun: mayHaveRun)
        Files.remove(paths.exitFile)
    }

    /// Removes what belongs to no container; only for a runner that has not made containers yet.
    ///
    /// The node does not live before that is done, and its lease may end meanwhile: layers, which may
    /// be large, are moved away here and removed later.
    func removeOrphans() {
        let names = Files.names(in: "\(configuration.runDirectory)/bundles")
        // Their removal was cut short.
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

    /// Removes the run directory when no container is in it; a runner that starts makes it anew.
    func removeIfUnused() {
        let directory = configuration.runDirectory
        guard rmdir("\(directory)/bundles") == 0 else { return }
        for name in ["/calls", "/exits", "/runtime"] { rmdir(directory + name) }
        if configuration.rootlessUser != nil { unlink(RootlessUser.mark(in: directory)) }
        rmdir(directory)
    }

    /// Removes the node's cgroup and directories, once its containers are removed.
    ///
    /// With `keepsFiles`, the kept folders stay, and so do the unpacked inputs if one of them needs any.
    func purge(keepsFiles: Bool) {
        // Monitors that were just killed may keep it, and write into the directories, until they are gone.
        let end = ContinuousClock.now + Self.lastBreathMax
        while !cgroups.remove(configuration.nodeGroup), ContinuousClock.now < end {
            usleep(10_000)
        }
        // What was put off ends with this process.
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

    /// Makes the directory in which an ordinary user's node keeps what a reboot wipes out for root, and
    /// removes those of earlier boots of the machine.
    ///
    /// - Throws: `RunnerError` for root where an ordinary user has containers: they would be nobody's.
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
        // After a start of the machine the layer is all there is: no runtime need be asked about it.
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
            // The disk is full, perhaps of this. Nobody else gets its place: it can go from there.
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
