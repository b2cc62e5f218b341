/// Prefixes each line of output with its time, buffering each stream so that lines stay whole.
package struct LineTimestamper {
    private var lines: [[UInt8]] = [[], []]

    /// The maximum number of bytes buffered for a line; a longer line is printed in parts.
    static let lineSizeBytesMax = 64 << 10

    /// Creates a timestamper with empty buffers.
    package init() {}

    /// Adds output of one stream, read at `time`.
    ///
    /// - Returns: The lines that are now complete, each prefixed with its start time.
    package mutating func take(_ data: some Collection<UInt8>, isError: Bool, time: String)
        -> [UInt8]
    {
        let index = isError ? 1 : 0
        var shown: [UInt8] = []
        for byte in data {
            if lines[index].isEmpty { lines[index] = Array("\(time) ".utf8) }
            lines[index].append(byte)
            if byte == UInt8(ascii: "\n") || lines[index].count >= LineTimestamper.lineSizeBytesMax
            {
                shown += lines[index]
                if byte != UInt8(ascii: "\n") { shown.append(UInt8(ascii: "\n")) }
                lines[index] = []
            }
        }
        return shown
    }

    /// Returns the unfinished lines at the end of output.
    package mutating func finish() -> [(isError: Bool, bytes: [UInt8])] {
        defer { lines = [[], []] }
        return [(false, lines[0]), (true, lines[1])].filter { !$0.1.isEmpty }
    }
}
