import Foundation
import Glibc
import Synchronization

/// A data directory that held nothing when the daemon came: it goes again when the node never lives.
///
/// A node that has lived may be known to others: whoever was asked to let it in may have done so, though
/// the answer was lost. Then its key and all else stays, and the next start goes on with it.
final class FreshDirectory: Sendable {
    private let path: String
    /// The directories that were made, outermost first; none when the operator had made it.
    private let made: [String]
    private let hasLived = Atomic(false)

    /// What a directory may hold in which no node has begun: an ordinary user's daemon begins twice.
    private static let blank: Set<String> = ["lock", "run", lostAndFound]
    /// Belongs to the file system.
    private static let lostAndFound = "lost+found"

    /// Looks at a directory that is locked; `nil` when something is in it, or may be.
    init?(_ path: String, made: [String]) {
        guard let names = FreshDirectory.names(in: path),
            names.allSatisfy(FreshDirectory.blank.contains),
            !names.contains("run") || FreshDirectory.isWithoutContainers("\(path)/run")
        else { return nil }
        self.path = path
        self.made = made
    }

    /// The node begins to live: from now on all stays.
    func keep() { hasLived.store(true, ordering: .sequentiallyConsistent) }

    /// Removes what the daemon has made, unless the node has lived.
    func removeUnlessKept() {
        guard !hasLived.load(ordering: .sequentiallyConsistent) else { return }
        for name in FreshDirectory.names(in: path) ?? []
        where DataDirectory.isOurs(name) && name != "lock" && name != FreshDirectory.lostAndFound {
            try? FileManager.default.removeItem(atPath: "\(path)/\(name)")
        }
        // Last, and still locked: who waits for it sees that it is gone, and takes a new one.
        unlink("\(path)/lock")
        for directory in made.reversed() { rmdir(directory) }
    }

    private static func isWithoutContainers(_ directory: String) -> Bool {
        guard let runs = names(in: directory) else { return false }
        return runs.map { "\(directory)/\($0)/bundles" }.allSatisfy {
            !FileManager.default.fileExists(atPath: $0) || names(in: $0)?.isEmpty == true
        }
    }

    /// - Returns: `nil` when the directory can't be read.
    private static func names(in directory: String) -> [String]? {
        try? FileManager.default.contentsOfDirectory(atPath: directory)
    }
}
