import Glibc

/// Walks several sources as one tree, in the order of `TreePath`.
///
/// Folders with the same destination are merged, and missing parent folders are synthesized. Any
/// other overlap of different files is a clash, unless one source outranks the others.
final class MergedWalk {
    /// The walkers not yet started, in descending order of their destination paths.
    private var waiting: [SourceWalker] = []
    private var active: [SourceWalker] = []
    private var previous: WalkItem?

    /// Prepares one combined walk over all `sources`; throws if a source does not exist.
    init(_ sources: [PackSource], isUntrusted: Bool, changes: OverlayChanges? = nil)
        throws(FileTreeError)
    {
        for source in sources.sorted(by: { $0.destination < $1.destination }) {
            waiting.append(try SourceWalker(source, isUntrusted: isUntrusted, changes: changes))
        }
        waiting.reverse()
    }

    /// Visits every entry; `visit` returns whether to descend into the entry.
    func run(_ visit: (WalkItem) throws -> Bool) throws {
        var pruned: TreePath?
        func offer(_ item: WalkItem) throws -> Bool {
            if item.path.isRoot { return true }
            previous = item
            if pruned?.contains(item.path) == true { return false }
            if try visit(item) { return true }
            pruned = item.path
            return false
        }
        while let path = nextPath() {
            let here = active.count == 1 ? active : active.filter { $0.current?.path == path }
            guard let item = try chosen(among: here) else { break }
            if path == item.source.destination {
                for parent in try missingParents(of: item) { _ = try offer(parent) }
            }
            let descends = try offer(item) && item.status.kind == .folder
            for walker in here { try walker.advance(descends: descends) }
        }
    }

    /// The next path in sort order across all sources; also starts walking the sources that are
    /// placed at that path.
    private func nextPath() -> TreePath? {
        if active.contains(where: { $0.current == nil }) { active.removeAll { $0.current == nil } }
        var least = active.lazy.compactMap { $0.current?.path }.min()
        while let next = waiting.last?.current?.path, next <= least ?? next {
            active.append(waiting.removeLast())
            least = next
        }
        return least
    }

    /// Picks the entry to pack when several sources have the same path; a source that was given
    /// explicitly wins over an entry inside another source's folder.
    private func chosen(among walkers: [SourceWalker]) throws(FileTreeError) -> WalkItem? {
        guard let winner = walkers.last?.current else { return nil }
        for walker in walkers.dropLast() {
            guard let other = walker.current else { continue }
            if winner.source.outranksOthers, other.path != other.source.destination { continue }
            if other.status.kind == .folder, winner.status.kind == .folder { continue }
            let isSame = [false, true].contains { follows in
                let status = other.folder.rawStatus(of: other.name, follows: follows)
                return status?.st_dev == winner.device
                    && status.map { UInt64($0.st_ino) } == winner.status.inode
            }
            guard isSame || other.folder.rawStatus(of: other.name) == nil else {
                throw Self.clash(other, winner)
            }
        }
        return winner
    }

    private func missingParents(of item: WalkItem) throws(FileTreeError) -> [WalkItem] {
        if let previous, previous.status.kind != .folder, previous.path.contains(item.path) {
            throw Self.clash(previous, item)
        }
        var parents: [WalkItem] = []
        var parent = item
        parent.status.kind = .folder
        parent.status.mode = 0o755
        parent.path = item.path.parent
        while !parent.path.contains(previous?.path ?? .root) {
            parents.append(parent)
            parent.path = parent.path.parent
        }
        return parents.reversed()
    }

    private static func clash(_ first: WalkItem, _ second: WalkItem) -> FileTreeError {
        FileTreeError(
            .clash,
            "\(FileTreeError.quoted(first.localPath)) and \(FileTreeError.quoted(second.localPath)) "
                + "both need the path \(FileTreeError.quoted(first.path.description)); "
                + "give one of them another destination")
    }
}
