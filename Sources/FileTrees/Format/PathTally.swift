/// Counts paths and keeps the first, for a message that stays short however many there are.
package struct PathTally: Hashable, Sendable {
    private var first: [UInt8]?
    private var count = 0

    /// The most bytes of a path that a message shows; a longer path loses its beginning.
    private static let shownSizeBytesMax = 48

    package init() {}

    /// Counts a path.
    package mutating func add(_ path: TreePath) { add(path.bytes) }

    /// Counts a path that need not lie in a tree.
    package mutating func add(_ path: [UInt8]) {
        first = first ?? path
        count += 1
    }

    /// The tally for a message, such as `'out.txt' and 2 more`; `nil` when there is no path.
    package var text: String? { text(sizeBytesMax: Self.shownSizeBytesMax) }

    /// The same with the whole path, for a loss.
    package var wholeText: String? { text(sizeBytesMax: .max) }

    private func text(sizeBytesMax: Int) -> String? {
        guard let bytes = first else { return nil }
        // Don't cut inside a UTF-8 character.
        let end = bytes.suffix(sizeBytesMax).drop(while: UTF8.isContinuation)
        let shown = (end.count < bytes.count ? "..." : "") + String(decoding: end, as: UTF8.self)
        return FileTreeError.quoted(shown) + (count > 1 ? " and \(count - 1) more" : "")
    }
}
