import Foundation
import Glibc
import Synchronization

/// A data directory that was empty at startup, and is cleaned up if the node never starts.
///
/// Once the node has started, its key and other files are kept even if the join fails: a sponsor
/// may have admitted it, with only the reply lost.
final class FreshDirectory: Sendable {
    private let path: String
    /// The directories that the daemon created, outermost first.
    private let made: [String]
    private let hasRun = Atomic(false)

    /// The entries that a directory may contain and still count as empty; a rootless daemon creates
    /// some of them before it re-executes itself.
    private static let blank: Set<String> = ["lock", "run", lostAndFound]
    private static let lostAndFound = "lost+found"

    /// Inspects a locked directory; `nil` if it is not empty or is unreadable.
    init?(_ path: String, made: [String]) {
        guard let names = FreshDirectory.names(in: path),
            names.allSatisfy(FreshDirectory.blank.contains),
            !names.contains("run") || FreshDirectory.isWithoutContainers("\(path)/run")
        else { return nil }
        self.path = path
        self.made = made
    }

    /// Cancels the cleanup; called when the node starts.
    func keep() { hasRun.store(true, ordering: .sequentiallyConsistent) }

    /// Removes what the daemon created, unless `keep` was called.
    func removeUnlessKept() {
        guard !hasRun.load(ordering: .sequentiallyConsistent) else { return }
        for name in FreshDirectory.names(in: path) ?? []
        where DataDirectory.isOurs(name) && name != "lock" && name != FreshDirectory.lostAndFound {
            try? FileManager.default.removeItem(atPath: "\(path)/\(name)")
        }
        // Unlink the lock file last, while holding the lock, so that a waiting daemon creates a new
        // file.
        unlink("\(path)/lock")
        for directory in made.reversed() { rmdir(directory) }
    }

    private static func isWithoutContainers(_ directory: String) -> Bool {
        guard let runs = names(in: directory) else { return false }
        return runs.map { "\(directory)/\($0)/bundles" }.allSatisfy {
            !FileManager.default.fileExists(atPath: $0) || names(in: $0)?.isEmpty == true
        }
    }

    private static func names(in directory: String) -> [String]? {
        try? FileManager.default.contentsOfDirectory(atPath: directory)
    }
}
