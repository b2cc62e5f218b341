/// Shortens a long line of output for a log's tail.
///
/// A progress bar can make one line of many megabytes. A line can be shortened piece by piece as it
/// arrives, with the same result.
package enum BriefLine {
    /// How many bytes are kept at each end of a shortened line.
    package static let edgeSizeBytes = 4 << 10

    private static let carriageReturn = UInt8(ascii: "\r")
    private static let ellipsis = Array("…".utf8)

    /// Shortens a line: drops text that a carriage return overwrites, and then, if the line is
    /// still too long, its middle.
    ///
    /// `line` has no newline.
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
