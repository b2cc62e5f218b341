/// The folders that ranks have renamed or removed since the last round, and what that does to the
/// files that other ranks have written meanwhile.
///
/// Only the nodes' clocks tell whether a file was written before a move. In doubt a file is not removed,
/// and does go with a rename: programs write, wait for each other, and rename at once.
struct RoundMoves {
    /// What has become of a file.
    enum Fate: Equatable {
        case lies(at: TreePath)
        case removed
        /// It was written again after the last rename of its folder, which took a version that is lost.
        case overtook(rank: Int)
    }

    private struct Shared {
        var move: FolderMove
        /// Those that made it, lowest first; on a shared disk it would have happened once.
        var ranks: [Int]
        /// Whether the first of them has the folder again, and files in it.
        let isRemade: Bool
        let isRefilled: Bool

        /// How far the nodes' clocks, and the time at which a move is noticed, may be off.
        private static let toleranceNanoseconds: UInt64 = 1_000_000_000

        /// Whether it takes a file along that was written at this time.
        func follows(_ time: Int64) -> Bool {
            time <= move.nanoseconds && (move.destination != nil || !isRemade && !isNear(time))
        }

        func isNear(_ time: Int64) -> Bool {
            let (difference, isHuge) = time.subtractingReportingOverflow(move.nanoseconds)
            return !isHuge && difference.magnitude <= Self.toleranceNanoseconds
        }
    }

    private var shared: [Shared] = []

    var isEmpty: Bool { shared.isEmpty }

    /// Takes the moves of the next rank, which now has these files.
    mutating func add(_ moves: [FolderMove], of rank: Int, leaving listing: FileListing) {
        for move in moves {
            if let same = shared.firstIndex(where: {
                $0.ranks.last != rank && $0.move.source == move.source
                    && $0.move.destination == move.destination
            }) {
                shared[same].ranks.append(rank)
                continue
            }
            let isRemade = listing.items[move.source] != nil
            let isRefilled =
                isRemade
                && listing.items.contains {
                    $0.value.entry.kind != .folder && move.source.contains($0.key)
                }
            let place = shared.lastIndex {
                $0.ranks.contains(rank) || $0.move.nanoseconds <= move.nanoseconds
            }
            shared.insert(
                Shared(move: move, ranks: [rank], isRemade: isRemade, isRefilled: isRefilled),
                at: place.map { $0 + 1 } ?? 0)
        }
    }

    /// Makes the moves in the last round's folder.
    func apply(to listing: inout FileListing) {
        for entry in shared { entry.move.apply(to: &listing.items) }
    }

    /// The renames of these folders that another rank has made.
    func rename(among folders: Set<TreePath>, notBy rank: Int) -> FolderMove? {
        shared.first {
            !$0.ranks.contains(rank) && $0.move.destination != nil
                && folders.contains($0.move.source)
        }?.move
    }

    /// Where versions of a rank's file would be that other ranks' renames took before the last one did.
    func earlierPlaces(of path: TreePath, of rank: Int) -> [TreePath] {
        let foreign = shared.filter { !$0.ranks.contains(rank) }.map(\.move)
        let renames = foreign.indices.filter {
            foreign[$0].destination != nil && foreign[$0].source.contains(path)
        }
        return renames.dropLast().compactMap { first in
            foreign[first...].reduce(Optional(path)) { $0.flatMap($1.place) }
        }
    }

    /// Follows a rank's file through the other ranks' moves; without a time it was there before all.
    func fate(of path: TreePath, of rank: Int, written time: Int64?) -> Fate {
        let foreign = shared.filter { !$0.ranks.contains(rank) }
        let hits = foreign.indices.filter { foreign[$0].move.source.contains(path) }
        var first = hits.first { index in time.map { foreign[index].follows($0) } ?? true }
        if first == nil, let time,
            let last = hits.last(where: { foreign[$0].move.destination != nil })
        {
            let rename = foreign[last]
            guard !rename.isRefilled, rename.isNear(time) else {
                return .overtook(rank: rename.ranks[0])
            }
            first = last
        }
        let place = foreign[(first ?? foreign.endIndex)...].reduce(Optional(path)) {
            $0.flatMap($1.move.place)
        }
        return place.map(Fate.lies) ?? .removed
    }
}
