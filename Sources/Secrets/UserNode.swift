import Glibc

/// Where a user's rootless node on one host keeps its files; other hosts may share the home folder.
package struct UserNode: Sendable {
    /// The folder of the programs that `client cluster up` has copied.
    package let programs: String
    /// The default data directory, unless `hostDirectory` exists.
    package let usualDirectory: String
    private let host: HostIdentity

    /// Derives the paths from `HOME`.
    package init(_ environment: [String: String], host: HostIdentity = HostIdentity()) {
        let home = environment["HOME"] ?? "/"
        (programs, usualDirectory) = ("\(home)/.local/lib/magpie", "\(home)/.local/share/magpie")
        self.host = host
    }

    /// The folder that holds one data directory per host, named after the host.
    package var hostDirectories: String { "\(usualDirectory)-hosts" }

    /// The data directory that is named after this host.
    package var hostDirectory: String { "\(hostDirectories)/\(host.name)" }

    /// The rootless node's equivalent of `/etc/default/magpie`.
    package var optionsFile: String { "\(programs)/hosts/\(host.name)/options" }

    /// The data directory from the options file, or else the default.
    package var dataDirectory: String {
        ServiceFile(path: optionsFile).path(for: "data-dir")
            ?? (access(hostDirectory, F_OK) == 0 ? hostDirectory : usualDirectory)
    }
}
