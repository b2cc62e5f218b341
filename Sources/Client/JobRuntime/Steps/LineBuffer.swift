/// Buffers a task's output into whole lines, and prefixes each line with the task's label.
struct LineBuffer: Sendable {
    private let label: [UInt8]
    private let isUnbuffered: Bool
    private var held: [UInt8] = []
    private var isInLine = false

    /// The maximum number of bytes buffered for a line; a longer line is passed on in parts.
    static let lineSizeBytesMax = 1 << 20
    static let newline = UInt8(ascii: "\n")

    init(label: String = "", isUnbuffered: Bool = false) {
        (self.label, self.isUnbuffered) = (Array(label.utf8), isUnbuffered)
    }

    /// Adds output, and returns what can be written now; `nil` means end of output.
    mutating func take(_ part: [UInt8]?) -> [UInt8] {
        let lineEnd = part?.lastIndex(of: Self.newline).map { held.count + $0 + 1 } ?? 0
        held += part ?? []
        let takesAll = part == nil || isUnbuffered || held.count - lineEnd > Self.lineSizeBytesMax
        let count = takesAll ? held.count : lineEnd
        defer { held.removeFirst(count) }
        guard !label.isEmpty else { return Array(held[..<count]) }
        var labeled: [UInt8] = []
        for byte in held[..<count] {
            if !isInLine { labeled += label }
            labeled.append(byte)
            isInLine = byte != Self.newline
        }
        return labeled + (part == nil && isInLine ? [Self.newline] : [])
    }
}
