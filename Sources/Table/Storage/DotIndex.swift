import CRDT
import Model

/// Maps dots to tasks, with one ordered map per origin (boot ID).
///
/// An origin's sequence numbers only rise, so each insert appends, and the map's blocks fill
/// completely. In a single map for all origins, inserts would split blocks and leave them half
/// empty.
struct DotIndex: Sendable {
    /// A task ID as a map value; the index never compares fingerprints.
    struct Entry: Fingerprinted, Sendable {
        var id: TaskID
        var fingerprint: UInt64 { 0 }
    }

    /// The boot IDs that occur in at least one dot, sorted.
    private(set) var origins: [UInt64] = []
    private(set) var maps: [RangedMap<UInt64, Entry>] = []
    private(set) var count = 0

    subscript(dot: Dot) -> TaskID? {
        place(of: dot.origin).flatMap { maps[$0][dot.sequence]?.id }
    }

    mutating func set(_ id: TaskID, for dot: Dot) {
        let place = lowerBound(of: dot.origin)
        if place == origins.count || origins[place] != dot.origin {
            origins.insert(dot.origin, at: place)
            maps.insert(RangedMap(), at: place)
        }
        if maps[place].set(Entry(id: id), for: dot.sequence) == nil { count += 1 }
    }

    mutating func remove(_ dot: Dot) {
        guard let place = place(of: dot.origin), maps[place].remove(dot.sequence) != nil else {
            return
        }
        count -= 1
        if maps[place].count == 0 {
            origins.remove(at: place)
            maps.remove(at: place)
        }
    }

    /// Calls `body` for each dot of an interval in rising order, until it returns `false`.
    func forEach(
        in interval: ClosedRange<UInt64>, of origin: UInt64, _ body: (UInt64, TaskID) -> Bool
    ) {
        guard let place = place(of: origin) else { return }
        let end = interval.upperBound == .max ? nil : interval.upperBound + 1
        maps[place].forEach(from: interval.lowerBound, to: end) { body($0, $1.id) }
    }

    private func place(of origin: UInt64) -> Int? {
        let place = lowerBound(of: origin)
        return place < origins.count && origins[place] == origin ? place : nil
    }

    private func lowerBound(of origin: UInt64) -> Int { origins.partitionPoint { $0 < origin } }
}
