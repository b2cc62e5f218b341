import Foundation
import NodeIO
import OperatingSystem
import Secrets

/// A rootless node's data directory on a local disk, used because a network-mounted home folder
/// cannot hold image layers.
enum LocalFolder {
    static let path = "/var/tmp/magpie-\(geteuid())"
    static let advice =
        "the home folder is on the network, so the node uses \(path), which the host may clean; if there is a better local folder, set data-dir"

    /// Whether to use a folder on a local disk instead of `directory`.
    ///
    /// True if `directory` is a rootless node's default, lies on a network mount, and holds no node
    /// yet.
    static func replaces(_ directory: String) -> Bool {
        let user = UserNode(ProcessInfo.processInfo.environment)
        return geteuid() != 0 && [user.usualDirectory, user.hostDirectory].contains(directory)
            && !Files.exists("\(directory)/state.sqlite") && MountTable.isRemote(directory)
    }

    /// Creates the data directory on a local disk, and saves it as this host's default `data-dir`.
    static func choose() throws -> String {
        try check(path, making: true)
        let stored = StoredOptions(path: HostLayout().optionsFile)
        try stored.write(stored.read().merging(["data-dir": [path]]) { $1 })
        StandardError.line("daemon: \(advice)")
        return path
    }

    /// Checks that no other user owns the folder in `/var/tmp`.
    static func check(_ directory: String, making: Bool = false) throws {
        guard directory == path else { return }
        if making { mkdir(directory, 0o700) }
        guard let owner = Files.owner(ofEntry: directory), owner != geteuid() else { return }
        throw StartFailure("\(directory) belongs to another user; set data-dir")
    }
}
