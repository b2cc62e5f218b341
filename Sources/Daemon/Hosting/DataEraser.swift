import Foundation
import NodeIO
import Runner

/// Deletes what a daemon has put into its data directory, and nothing else.
struct DataEraser {
    let directory: String
    /// The folders of volumes and the like, which an operator may have put inside.
    let spared: [String]

    /// A rootless node's images have files of subordinate users, which only their root may delete.
    func eraseAsOwner() throws {
        try? RootlessUser.enter(for: directory, arguments: Array(CommandLine.arguments.dropFirst()))
        try erase()
    }

    func erase() throws {
        let (folder, spared) = (Files.realPath(directory), spared.map { Files.realPath($0) + "/" })
        let names = Files.names(in: folder).filter { name in
            DataDirectory.isOurs(name) && name != "lost+found"
                && !spared.contains { $0.hasPrefix("\(folder)/\(name)/") }
        }
        // Until the end, the directory is known as a node's.
        let last = ["state.sqlite", "node.key", "lock"]
        for name in names.filter({ !last.contains($0) }) + last {
            Files.remove("\(folder)/\(name)")
            guard !Files.exists("\(folder)/\(name)") else {
                throw StartFailure("could not delete \(folder)/\(name); delete it as root")
            }
        }
        if !spared.contains("\(folder)/") { rmdir(folder) }
    }
}
