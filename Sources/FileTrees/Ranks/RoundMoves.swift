/// Tracks the folders that ranks renamed or removed in a checkpoint round, and where other ranks'
/// files in those folders end up.
///
/// Writes and moves are ordered by the nodes' clocks. If the times are too close to order, a file
/// survives a removal but follows a rename, since programs write, synchronize and rename in quick
/// succession.
struct RoundMoves {
    /// Where a rank's file ends up after other ranks have renamed or removed folders.
    enum Fate: Equatable {
        case lies(at: TreePath)
        case removed
        /// The file was rewritten after its folder was renamed, so its old version is lost.
        case overtook(rank: Int)
    }

    private struct Shared {
        var move: FolderMove
        /// The ranks that made this folder rename or removal, lowest first; it is applied only
        /// once.
        var ranks: [Int]
        /// Whether the lowest rank that moved the folder then recreated it at its old path.
        let isRemade: Bool
        let isRefilled: Bool

        /// The allowance for clock skew between nodes and for delay in noticing a folder move.
        private static let toleranceNanoseconds: UInt64 = 1_000_000_000

        /// Whether the folder's rename or removal affects a file that was written at `time`.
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

    /// Adds the next rank's moves; `listing` is that rank's folder after the moves.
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

    /// Applies this round's folder renames and removals to the last round's merged listing.
    func apply(to listing: inout FileListing) {
        for entry in shared { entry.move.apply(to: &listing.items) }
    }

    /// The first rename of any of `folders` that `rank` did not make itself.
    func rename(among folders: Set<TreePath>, notBy rank: Int) -> FolderMove? {
        shared.first {
            !$0.ranks.contains(rank) && $0.move.destination != nil
                && folders.contains($0.move.source)
        }?.move
    }

    /// The paths to which other ranks' folder renames may have moved older versions of this rank's
    /// file; the last rename of its folder is excluded.
    func earlierPlaces(of path: TreePath, of rank: Int) -> [TreePath] {
        let foreign = shared.filter { !$0.ranks.contains(rank) }.map(\.move)
        let renames = foreign.indices.filter {
            foreign[$0].destination != nil && foreign[$0].source.contains(path)
        }
        return renames.dropLast().compactMap { first in
            foreign[first...].reduce(Optional(path)) { $0.flatMap($1.place) }
        }
    }

    /// Where a rank's file ends up after other ranks have renamed or removed folders; a `nil` time
    /// means that it was written before all moves.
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
