package import Model

/// Merges the ranks' checkpoint folders, as if all ranks had written to one shared disk.
///
/// Each round applies every rank's changes since the last round: folder moves, then file removals,
/// then writes. Only small files' data is read.
package struct SharedFolder {
    /// The contents of each rank's folder at the last checkpoint round.
    package struct Memory: Hashable, Sendable {
        struct Rank: Hashable, Sendable {
            var lastMove: UInt64 = 0
            var versions: [TreePath: EntryVersion]
        }

        var ranks: [Int: Rank] = [:]
    }

    /// Why the ranks' merged checkpoint folder may differ from what they would have written to one
    /// shared disk.
    package enum Obstacle: Hashable, Sendable {
        /// Rank `writer` wrote a file again after rank `renamer` had renamed the file's folder.
        case overtaken(TreePath, writer: Int, renamer: Int)
        /// Rank `writer` wrote to a folder outside the checkpoint folder, and another rank then
        /// moved that folder inside.
        case movedIn(TreePath, writer: Int)
        /// A rank renamed a folder to this path, but the old path is unknown, so files that other
        /// ranks wrote there may be missing.
        case unseenRename(to: TreePath, renamer: Int)
    }

    private struct Change {
        let rank: Int
        let item: FileListing.Item
        let content: BlobDigest?
        /// Whether the rank had this path before the change.
        let isKnown: Bool
    }

    /// The merged folder, once `finish` has made it.
    package private(set) var listing: FileListing
    /// Each rank's folder state, against which the next round finds changes.
    package private(set) var memory: Memory
    /// Whether any rank has changed anything but folder timestamps in this checkpoint round.
    package private(set) var hasChanges = false
    /// The ranks that have changed anything since their start.
    package private(set) var writers: Set<Int> = []
    /// A path to which ranks have written different content.
    package private(set) var conflict: TreePath?
    /// A folder that one rank renamed and that lacks another rank's files, because the other rank
    /// has since overwritten them.
    package private(set) var incomplete: TreePath?
    /// Why the ranks' merged folder is not a valid checkpoint; `nil` if it is valid.
    package private(set) var obstacle: Obstacle?

    /// Whether this is the first checkpoint round, which also merges rank 0's unchanged files.
    private let isFirst: Bool
    private var moves = RoundMoves()
    private var written: [Change] = []
    /// Rank 0's unchanged entries, which are the base of the merged folder in the first round.
    private var inherited: [FileListing.Item] = []
    private var carried: [FileListing.Item] = []
    private var removed: [TreePath] = []
    private var outside: [(rank: Int, folders: Set<TreePath>)] = []
    /// Each rank whose latest rename has an unknown source path, with the rename's destination and
    /// all paths that the rank now has.
    private var unseen: [(rank: Int, destination: TreePath, paths: Set<TreePath>)] = []

    /// Starts merging the ranks' files for a checkpoint round, on top of the previous round's
    /// result, if any.
    package init(after last: (listing: FileListing, memory: Memory)?) {
        (listing, memory) = last ?? (FileListing(), Memory())
        isFirst = last == nil
    }

    /// Adds a rank's folder snapshot to the merge; call it in ascending rank order.
    package mutating func add(_ part: RankPart, of rank: Int, from source: some BlobSource) throws {
        let (notes, initial) = (part.notes, part.notes.initial ?? [:])
        let before = memory.ranks[rank] ?? Memory.Rank(versions: initial)
        let own = notes.moves.filter { $0.number > before.lastMove }
        var known = before.versions
        for move in own { move.apply(to: &known) }
        var now = initial.filter { notes.omitted.contains($0.key) }
        var reader = ItemReader(source)
        for (path, item) in part.listing.items.sorted(by: { $0.key < $1.key }) {
            var version = EntryVersion(item.entry)
            if version != known[path], item.entry.kind != .folder {
                version.content = try reader.identity(of: item)
            }
            now[path] = version
            if version != known[path] {
                let isKnown = known[path] != nil
                written.append(
                    Change(rank: rank, item: item, content: version.content, isKnown: isKnown))
                hasChanges = hasChanges || !isKnown || item.entry.kind != .folder
            } else if isFirst, rank == 0 {
                inherited.append(item)
            } else if version != before.versions[path] {
                carried.append(item)
            }
        }
        removed += known.keys.filter { now[$0] == nil }
        moves.add(own.filter { !$0.isUnseen }, of: rank, leaving: part.listing)
        if let rename = own.last(where: { $0.destination != nil }), rename.isUnseen,
            initial[rename.source] == nil
        {
            unseen.append((rank, rename.source, Set(now.keys)))
        }
        outside.append((rank, notes.outside))
        memory.ranks[rank] = Memory.Rank(
            lastMove: own.last?.number ?? before.lastMove, versions: now)
        if !notes.moves.isEmpty || now.values.contains(where: { $0.content != nil })
            || initial.keys.contains(where: { now[$0] == nil })
        {
            writers.insert(rank)
        }
    }

    /// Applies the changes of all ranks, and keeps only the paths that `belongs` accepts.
    package mutating func finish(keeping belongs: (TreePath) -> Bool) {
        hasChanges = hasChanges || !moves.isEmpty || !removed.isEmpty
        moves.apply(to: &listing)
        for item in inherited {
            guard case .lies(let path) = moves.fate(of: item.entry.path, of: 0, written: nil)
            else { continue }
            listing.items[path] = item
        }
        for item in carried where listing.items[item.entry.path] == nil {
            listing.items[item.entry.path] = item
        }
        for path in removed { listing.items[path] = nil }
        var winners: [TreePath: Change] = [:]
        for change in written {
            guard let path = place(of: change) else { continue }
            if let winner = winners[path] {
                if winner.content != change.content { conflict = conflict ?? path }
            } else if change.content != nil || !change.isKnown || listing.items[path] != nil {
                (winners[path], listing.items[path]) = (change, change.item)
            }
        }
        for (rank, folders) in outside {
            guard let move = moves.rename(among: folders, notBy: rank) else { continue }
            obstacle = .movedIn(move.source, writer: rank)
        }
        listing.items = listing.items.filter { belongs($0.key) }
        for change in written where change.content != nil && incomplete == nil {
            incomplete =
                moves.earlierPlaces(of: change.item.entry.path, of: change.rank).first {
                    listing.items[$0] == nil && listing.items[$0.parent] != nil
                }?.parent
        }
        for (rank, destination, paths) in unseen
        where listing.items.contains(where: {
            $0.value.entry.kind == .folder && !paths.contains($0.key)
        }) {
            obstacle = .unseenRename(to: destination, renamer: rank)
        }
    }

    private mutating func place(of change: Change) -> TreePath? {
        let entry = change.item.entry
        switch moves.fate(of: entry.path, of: change.rank, written: entry.modifiedNanoseconds) {
        case .lies(let path): return path
        case .removed: return nil
        case .overtook(let renamer):
            if entry.kind != .folder {
                obstacle = obstacle ?? .overtaken(entry.path, writer: change.rank, renamer: renamer)
            }
            return entry.path
        }
    }
}

extension SharedFolder.Memory: WireCodable {
    /// Writes the ranks in order.
    package func encode(into writer: inout ByteWriter) {
        writer.list(ranks.sorted { $0.key < $1.key }) {
            $0.varint(UInt64($1.key))
            $0.varint($1.value.lastMove)
            $1.value.versions.encode(into: &$0)
        }
    }

    /// Reads the ranks, within their bounds.
    package init(from reader: inout ByteReader) throws(CodecError) {
        let countMax = RankSpec.counts.upperBound
        let pairs = try reader.list(max: countMax) { (reader) throws(CodecError) in
            let number = Int(try reader.varint(max: UInt64(countMax)))
            let lastMove = try reader.varint()
            return (number, Rank(lastMove: lastMove, versions: try .init(versionsFrom: &reader)))
        }
        ranks = Dictionary(pairs) { first, _ in first }
    }
}
