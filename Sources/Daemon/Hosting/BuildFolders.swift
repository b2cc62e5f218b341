import ControlAPI
import Foundation
import Runner

/// Manages the Magpie builds installed on a host.
struct BuildFolders {
    let layout: HostLayout

    private let name = DataMarks.ownBuild.description
    /// A folder that tells hosts with the same home folder which builds this host uses.
    private var uses: String { "\(layout.own)/uses" }

    /// Links the running program's build as the node's current build.
    func select() throws {
        try HostLayout.write("", to: "\(uses)/\(name)")
        try link(layout.build, to: "../../builds/\(name)")
        try link("\(layout.programs)/current", to: "builds/\(name)")
    }

    /// Removes old builds that no host or running task uses.
    func prune() {
        let (running, hosts) = (DaemonProcess.programFolders(), "\(layout.programs)/hosts")
        for former in Files.names(in: uses) where former != name {
            let folder = Files.realPath("\(layout.programs)/builds/\(former)")
            guard !running.contains(where: { "\($0)/".hasPrefix("\(folder)/") }) else { continue }
            unlink("\(uses)/\(former)")
            let isUsed = Files.names(in: hosts).contains {
                Files.exists("\(hosts)/\($0)/uses/\(former)")
            }
            // Delete `BUILD` first, so that a half-deleted folder does not count as a build.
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
