/// A set of array members within one chunk, identified by their positions in the chunk.
package struct MemberBitmap: Hashable, Sendable {
    /// The bitmap, six bits per digit; the last digit is not zero.
    private var digits: [UInt8] = []

    private static let digitBits = 6
    private static let digitsMax = ArraySpec.chunkSizes.upperBound / digitBits + 1
    /// The character for the digit 0; those for 1 to 63 follow it in ASCII.
    private static let zero = UInt8(ascii: "0")

    /// Makes a set of array members' positions, each less than the maximum chunk size.
    package init(_ positions: some Sequence<Int>) {
        for position in positions {
            precondition(ArraySpec.chunkSizes.contains(position + 1))
            let (digit, bit) = position.quotientAndRemainder(dividingBy: Self.digitBits)
            digits += repeatElement(0, count: max(digit + 1 - digits.count, 0))
            digits[digit] |= 1 << bit
        }
    }

    /// Parses the output of `text`; `nil` if it is malformed.
    init?(text: [UInt8]) {
        digits = text.map { $0 &- Self.zero }
        guard digits.count <= Self.digitsMax, digits.last != 0,
            digits.allSatisfy({ $0 < 1 << Self.digitBits })
        else { return nil }
    }

    /// The set in at most 171 characters of ASCII.
    var text: String { String(decoding: digits.map { $0 + Self.zero }, as: UTF8.self) }

    /// How many members the set has.
    package var count: Int { digits.reduce(0) { $0 + $1.nonzeroBitCount } }

    /// Whether the array member at `position` in its chunk is in the set.
    package func contains(_ position: Int) -> Bool {
        let (digit, bit) = position.quotientAndRemainder(dividingBy: Self.digitBits)
        return position >= 0 && digit < digits.count && digits[digit] & 1 << bit != 0
    }
}
