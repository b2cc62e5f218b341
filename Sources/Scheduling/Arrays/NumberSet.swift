import Model

/// A set of integers, kept as ranges; a million in a row take as little room as one.
package struct NumberSet: Hashable, Sendable {
    /// Sorted, non-empty ranges that neither overlap nor touch.
    private(set) var ranges: [Range<Int>] = []
    private(set) var count = 0

    var isEmpty: Bool { ranges.isEmpty }

    /// The lowest number.
    var first: Int? { ranges.first?.lowerBound }

    /// Whether the set has the number.
    package func contains(_ number: Int) -> Bool { first(from: number) == number }

    /// The lowest number of the set that is at least `start`.
    func first(from start: Int) -> Int? {
        let index = firstIndex(endingAfter: start)
        return index < ranges.count ? max(ranges[index].lowerBound, start) : nil
    }

    /// The lowest number outside the set that is at least `start`.
    func firstMissing(from start: Int) -> Int {
        let index = firstIndex(endingAfter: start)
        return index < ranges.count && ranges[index].contains(start)
            ? ranges[index].upperBound : start
    }

    /// The parts of a range that are in the set.
    func parts(of range: Range<Int>) -> [Range<Int>] {
        ranges[indices(overlapping: range)].map { $0.clamped(to: range) }
    }

    /// The parts of a range that are not in the set.
    func gaps(in range: Range<Int>) -> [Range<Int>] {
        var gaps: [Range<Int>] = []
        var next = range.lowerBound
        for part in parts(of: range) {
            if next < part.lowerBound { gaps.append(next..<part.lowerBound) }
            next = part.upperBound
        }
        if next < range.upperBound { gaps.append(next..<range.upperBound) }
        return gaps
    }

    /// Adds a range, and returns the parts of it that are new.
    @discardableResult
    mutating func insert(_ range: Range<Int>) -> [Range<Int>] {
        let added = gaps(in: range)
        guard !added.isEmpty else { return [] }
        let touched = indices(overlapping: range.lowerBound - 1..<range.upperBound + 1)
        let lower = min(ranges[touched].first?.lowerBound ?? .max, range.lowerBound)
        let upper = max(ranges[touched].last?.upperBound ?? .min, range.upperBound)
        ranges.replaceSubrange(touched, with: CollectionOfOne(lower..<upper))
        count += added.reduce(0) { $0 + $1.count }
        return added
    }

    /// Adds a number, and returns whether it is new.
    @discardableResult
    mutating func insert(_ number: Int) -> Bool { !insert(number..<number + 1).isEmpty }

    /// Removes a range, and returns whether the set had any of it.
    @discardableResult
    mutating func remove(_ range: Range<Int>) -> Bool {
        let hit = indices(overlapping: range)
        guard let first = ranges[hit].first, let last = ranges[hit].last else { return false }
        count -= ranges[hit].reduce(0) { $0 + $1.clamped(to: range).count }
        let below = min(first.lowerBound, range.lowerBound)..<range.lowerBound
        let above = range.upperBound..<max(last.upperBound, range.upperBound)
        ranges.replaceSubrange(hit, with: [below, above].filter { !$0.isEmpty })
        return true
    }

    /// Removes a number, and returns whether the set had it.
    @discardableResult
    mutating func remove(_ number: Int) -> Bool { remove(number..<number + 1) }

    private func indices(overlapping range: Range<Int>) -> Range<Int> {
        let start = firstIndex(endingAfter: range.lowerBound)
        var end = start
        while !range.isEmpty, end < ranges.count, ranges[end].lowerBound < range.upperBound {
            end += 1
        }
        return start..<end
    }

    /// The index of the first range that ends after `number`.
    private func firstIndex(endingAfter number: Int) -> Int {
        ranges.partitionPoint { $0.upperBound <= number }
    }
}
