import ControlAPI
import Foundation
import Runner

/// The builds on a host, and which of them its node needs.
struct BuildFolders {
    let layout: HostLayout

    private let name = DataMarks.ownBuild.description
    /// Has a file for each build that the node or its tasks run; other hosts cannot see processes.
    private var uses: String { "\(layout.own)/uses" }

    /// Makes this program's build the node's.
    func select() throws {
        try HostLayout.write("", to: "\(uses)/\(name)")
        try link(layout.build, to: "../../builds/\(name)")
        try link("\(layout.programs)/current", to: "builds/\(name)")
    }

    /// Removes the former builds that no host needs; a task needs the one that has started it.
    func prune() {
        let (running, hosts) = (DaemonProcess.programFolders(), "\(layout.programs)/hosts")
        for former in Files.names(in: uses) where former != name {
            let folder = Files.realPath("\(layout.programs)/builds/\(former)")
            guard !running.contains(where: { "\($0)/".hasPrefix("\(folder)/") }) else { continue }
            unlink("\(uses)/\(former)")
            let isUsed = Files.names(in: hosts).contains {
                Files.exists("\(hosts)/\($0)/uses/\(former)")
            }
            // Without this file, what a crash leaves counts as no build.
            if !isUsed, unlink("\(folder)/BUILD") == 0 { Files.remove(folder) }
        }
    }

    private func link(_ path: String, to target: String) throws {
        let draft = "\(layout.own)/link.new"
        unlink(draft)
        guard symlink(target, draft) == 0, rename(draft, path) == 0 else {
            throw HostLayout.failure(to: "link \(path)")
        }
    }
}
