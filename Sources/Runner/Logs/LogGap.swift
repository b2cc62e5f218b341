import Glibc

/// How a log shows that output is missing because its disk was full.
///
/// The segment ends at the gap, and the next segment number is skipped. This needs no disk block,
/// survives storing and copying, and readers of every version report it.
enum LogGap {
    /// Once a log has this many segments, new gaps are not marked; old gaps are still reported.
    private static let segmentsMax = 1 << 14
    /// On a full disk, the kernel truncates a write at a multiple of this, in bytes.
    private static let pageSizeBytes = 4_096
    /// The pattern of a record's leading timestamp, with `0` for any digit.
    private static let timeShape = Array("0000-00-00T00:00:00.000000000".utf8)

    /// Whether to add no gap marker: the log already ends in one, or has too many segments.
    static func isMarked(in reader: LogReader) -> Bool {
        let rotated = reader.segments.rotated
        guard let last = rotated.last else { return false }
        return rotated.count >= segmentsMax
            || reader.files.size(of: "log.\(last)") == 1 && reader.files.size(of: "log") ?? 0 == 0
    }

    /// Marks lost output by rotating the log and skipping a segment number; returns `true` if done.
    static func mark(in directory: String, after segment: UInt32) -> Bool {
        // Add a one-byte sparse segment, so that a log with only a gap does not count as empty.
        let spare = "\(directory)/gap"
        guard (try? Files.write([], to: spare)) != nil, truncate(spare, 1) == 0,
            rename("\(directory)/log", "\(directory)/log.\(segment)") == 0
        else { return false }
        rename(spare, "\(directory)/log.\(segment + 2)")
        return true
    }

    /// Whether a full disk truncated the last record of a finished log.
    static func hasTornEnd(_ reader: LogReader) -> Bool {
        guard let size = reader.files.size(of: "log"), size > 0,
            size.isMultiple(of: UInt64(pageSizeBytes))
        else { return false }
        return reader.files.open("log")?.read(offset: size - 1, limit: 1) != [UInt8(ascii: "\n")]
    }

    /// Finds a log record that starts in mid-line, because a full disk truncated the previous
    /// record while no daemon was running.
    ///
    /// A record dated before the line's own timestamp is just program output, and is ignored.
    ///
    /// - Parameters:
    ///   - line: A line of a segment.
    ///   - offset: Where index 0 of the line's array lies in the segment.
    /// - Returns: The index of the new record.
    static func tear(in line: ArraySlice<UInt8>, offset: UInt64) -> Int? {
        let past = Int((offset + UInt64(line.startIndex)) % UInt64(pageSizeBytes))
        let boundaries = stride(
            from: line.startIndex + pageSizeBytes - past, to: line.endIndex, by: pageSizeBytes)
        return boundaries.first { index in
            let time = line[index...].prefix(timeShape.count)
            let isTime = time.elementsEqual(timeShape) { byte, shape in
                shape == UInt8(ascii: "0") ? byte &- shape < 10 : byte == shape
            }
            let rest = line[index...].dropFirst(timeShape.count + "+00:00".utf8.count)
            return isTime && rest.starts(with: " std".utf8)
                && !time.lexicographicallyPrecedes(line[..<index].prefix(timeShape.count))
        }
    }
}
