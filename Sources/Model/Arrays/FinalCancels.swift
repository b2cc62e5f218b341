/// Lists which unstarted members of a stopped array count as canceled rather than stopped.
///
/// Canceling an array member can race with closing the array, and reach only some nodes. So the
/// array's final outcome carries this list, and all nodes agree.
package struct FinalCancels: Hashable, Sendable {
    /// The size limit of `text`, which must fit in the array's `OutcomeReason` together with a
    /// message.
    package static let sizeBytesMax = 360

    /// The number of the chunk after the last one that ran; only cancels from here on are listed.
    package let start: Int
    /// The canceled chunks at or after `start`, in rising order.
    package private(set) var chunks: [Range<Int>] = []
    /// The stored form: `start`, then each range's gap from the previous range and its length.
    package private(set) var text: String

    /// Keeps as many of the ascending `canceled` ranges as fit the size limits.
    package init(from start: Int, _ canceled: [Range<Int>]) {
        self.start = start
        text = "\(start)"
        var count = 0
        for range in canceled {
            let part = ":\(range.lowerBound - (chunks.last?.upperBound ?? start)):\(range.count)"
            count += range.count
            guard text.utf8.count + part.utf8.count <= Self.sizeBytesMax,
                count <= ArraySpec.failureLimits.upperBound
            else { break }
            text += part
            chunks.append(range)
        }
    }

    /// Reads the stored form; `nil` if it is malformed.
    init?(text: String) {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        let numbers = parts.compactMap { Int($0) }.filter((0...ArraySpec.chunkCountMax).contains)
        guard numbers.count == parts.count, !numbers.count.isMultiple(of: 2) else { return nil }
        var ranges: [Range<Int>] = []
        for index in stride(from: 1, to: numbers.count, by: 2) {
            let first = (ranges.last?.upperBound ?? numbers[0]) + numbers[index]
            ranges.append(first..<first + numbers[index + 1])
        }
        self.init(from: numbers[0], ranges)
    }

    /// Whether this chunk is listed as canceled.
    package func names(_ number: Int) -> Bool { chunks.contains { $0.contains(number) } }

    /// Whether a cancel of this chunk does not count, because the chunk is at or after `start` but
    /// is not listed.
    package func excludes(_ number: Int) -> Bool { number >= start && !names(number) }
}
