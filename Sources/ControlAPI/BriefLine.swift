/// Shortens a line of output for a glance at the end of a log.
///
/// A progress bar can make one line of many megabytes. Shortening its parts, and then what they give
/// together, has the same result as shortening the whole.
package enum BriefLine {
    /// How much of each end of a long line stays.
    package static let edgeSizeBytes = 4 << 10

    private static let carriageReturn = UInt8(ascii: "\r")
    private static let ellipsis = Array("…".utf8)

    /// A line, without its newline, from the last carriage return that text follows, and without its
    /// middle if that is still long.
    package static func of(_ line: ArraySlice<UInt8>) -> [UInt8] {
        guard let last = line.lastIndex(where: { $0 != carriageReturn }) else {
            return Array(line.prefix(1))
        }
        let first = line[..<last].lastIndex(of: carriageReturn) ?? line.startIndex
        let state = line[first..<min(last + 2, line.endIndex)]
        guard state.count > 2 * edgeSizeBytes + ellipsis.count else { return Array(state) }
        return Array(state.prefix(edgeSizeBytes)) + ellipsis + state.suffix(edgeSizeBytes)
    }
}
