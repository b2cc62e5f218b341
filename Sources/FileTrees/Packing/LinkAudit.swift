import Glibc
import Model

/// A link whose target exists on this machine but is not in the tree.
package struct LooseLink: Hashable, Sendable {
    /// The link's path on this machine.
    package let localPath: String
    /// The link's path in the tree.
    package let path: TreePath
    /// The link's target.
    package let target: String
}

/// Finds the links of a tree whose targets are not in it.
struct LinkAudit {
    private let roots: [[UInt8]]
    /// Hashes of the tree's paths, to find dangling links; a collision at worst hides a warning.
    private var paths: [UInt64] = []
    private var linkPaths: Set<UInt64> = []
    private var links: [(path: TreePath, local: [UInt8], target: [UInt8])] = []

    private static let linkCountMax = 100_000

    init(rootPaths: [String]) {
        roots = rootPaths.map { $0.utf8 + [.slash] }
    }

    /// Notes an entry of the tree.
    mutating func add(_ entry: TreeEntry, from item: WalkItem) {
        paths.append(entry.path.stableHash)
        guard entry.kind == .link else { return }
        linkPaths.insert(entry.path.stableHash)
        if links.count < Self.linkCountMax {
            links.append((entry.path, item.localBytes, entry.linkTarget))
        }
    }

    /// The links whose targets are not in the tree; read it after adding all entries.
    var looseLinks: [LooseLink] {
        let paths = links.isEmpty ? [] : Set(paths)
        return links.filter {
            !isInTree($0.target, from: $0.path.parent, paths)
                && access(FileName($0.local).text, F_OK) == 0
        }.map {
            LooseLink(
                localPath: String(decoding: $0.local, as: UTF8.self), path: $0.path,
                target: String(decoding: $0.target, as: UTF8.self))
        }
    }

    private func isInTree(_ target: [UInt8], from folder: TreePath, _ paths: Set<UInt64>) -> Bool {
        if let root = roots.first(where: (target + [.slash]).starts) {
            return isInTree(Array(target.dropFirst(root.count)), from: .root, paths)
        }
        guard target.first != .slash else { return false }
        var path = folder
        for name in target.split(separator: .slash) where name != [.dot] {
            if name == [.dot, .dot] {
                guard !path.isRoot else { return false }
                path = path.parent
                continue
            }
            path = path.appending(name)
            guard paths.contains(path.stableHash) else { return false }
            // Stop at an intermediate link, which is checked separately.
            if linkPaths.contains(path.stableHash) { return true }
        }
        return true
    }
}
