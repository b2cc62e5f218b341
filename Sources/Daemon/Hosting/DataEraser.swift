import Foundation
import NodeIO
import Runner

/// Deletes what a daemon has put into its data directory, and nothing else.
struct DataEraser {
    let directory: String
    /// Paths to keep, such as volumes, which an operator may have put inside the directory.
    let spared: [String]

    /// Erases the data from inside a rootless node's user namespace, since subordinate UIDs own the
    /// image files.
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
        // Delete these last, so that a partly erased directory is still recognized as a node's.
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
