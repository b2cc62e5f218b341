import Glibc
import Model

/// Finds what earlier lives have left behind, and removes it.
///
/// A container's bundle is made first and removed last but for its exit file, so that whatever has
/// no bundle belongs to no container: the machine was restarted (`/run` is empty then), or a removal
/// was cut short. Only for a runner that has not made containers yet.
///
/// The node does not live before that is done, and its lease may end meanwhile: layers, which may be
/// large, are moved away here and removed later.
extension ContainerRunner {
    func removeOrphans() {
        let names = Files.names(in: "\(configuration.runDirectory)/bundles")
        let known = Set(names.compactMap { ContainerID($0) })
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
        for id in found.subtracting(known).sorted() {
            removeOrphan(ContainerPaths(id, configuration))
        }
        if !trash.isEmpty { sweep.add { [trash] in trash.empty() } }
        adoptLogs(ofContainers: known)
    }

    /// Takes note of the raw logs, of which `LogExpiry` keeps a bounded number.
    private func adoptLogs(ofContainers known: Set<ContainerID>) {
        let directory = "\(configuration.dataDirectory)/logs"
        var ended: [ContainerID] = []
        for name in Files.names(in: directory) {
            if name.hasSuffix(EndedLogs.removedSuffix) {
                sweep.add { Files.remove("\(directory)/\(name)") }
            }
            guard let id = ContainerID(name) else { continue }
            if !known.contains(id) { ended.append(id) }
            // Nobody writes into it any more: whoever reads it learns of its end.
            let mark = ContainerPaths(id, configuration).endedMark
            if !known.contains(id), !Files.exists(mark) { try? Files.write([], to: mark) }
            keepLog(id)
            expectFollowersAgain(of: id)
        }
        sweep.add { [endedLogs, ended] in endedLogs.add(ended) }
    }

    /// Makes the directory in which an ordinary user's node keeps what a reboot wipes out for root, and
    /// removes those of earlier boots of the machine.
    ///
    /// - Throws: `RunnerError` for root where an ordinary user has containers: they would be nobody's.
    static func claim(_ configuration: RunnerConfiguration) throws(RunnerError) {
        let runDirectory = RunnerConfiguration.ordinaryRunDirectory(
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
        if Files.exists(paths.runtime) || !processes(of: paths).isEmpty { destroy(paths) }
        removeGroup(of: paths)
        Files.remove(paths.runtime)
        liftQuota(of: paths)
        do {
            try trash.take(paths.layer)
        } catch {
            // The disk is full, perhaps of this. Nobody else gets its place: it can go from there.
            sweep.add { Files.remove(paths.layer) }
        }
        Files.remove(paths.exitFile)
    }
}
