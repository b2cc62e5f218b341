import CShims
import Foundation
import Glibc
import Model

/// Preserves the beginning of a log when old output is trimmed, and appends a note of how much is
/// missing.
///
/// The beginning stays in segment 0, so cursors remain valid. The note is followed by a file hole
/// or, once segment 1 is deleted, by the end of the file; readers of every version report either as
/// a gap. The note is an ordinary log record, with the missing byte count in its tag.
struct LogHead {
    /// The bytes trimmed from the log segments after segment 0.
    struct Loss {
        /// The size of the segments that were removed just now.
        var removedBytes: UInt64 = 0
        /// The size of the hole in the oldest remaining segment.
        var holeBytes: UInt64 = 0
    }

    /// The log record after the retained head, which says how much output is missing.
    private struct Note {
        /// The offset at which the log's retained head ends.
        let offset: UInt64
        let time: String
        /// Whether the kept records end in mid-line, so that the line must be ended first.
        var isLineOpen = false
        /// The log bytes that were deleted, or overwritten by this note; bytes lost to punched
        /// holes are not counted.
        var removedBytes: UInt64 = 0
    }

    /// The most bytes retained at a log's start, including the note on missing output.
    static let sizeBytesMax: UInt64 = 1 << 20
    /// The fixed size of the note that output is missing; padding lets the note be rewritten in
    /// place while the log is being read.
    private static let noteSizeBytes = 256
    /// The minimum ratio of a file hole's end offset to its start offset.
    ///
    /// Versions up to 0.5.0 find the end of a hole in a stored log by binary search over the whole
    /// segment. This ratio keeps that search from probing the data before the hole.
    private static let holeFactor: UInt64 = 4
    private static let newline = UInt8(ascii: "\n")

    /// How much of the log's head is kept.
    let sizeBytes: UInt64
    /// Whether several array members share the log.
    ///
    /// If so, the note about missing output is left blank, since each array member reports its own.
    private let isShared: Bool

    init(segmentSizeBytes: UInt64, isShared: Bool) {
        sizeBytes = min(Self.sizeBytesMax, segmentSizeBytes / Self.holeFactor)
        self.isShared = isShared
    }

    /// Frees the space after the log's head in segment 0, and updates the missing-output note.
    ///
    /// - Parameters:
    ///   - path: The segment's file.
    ///   - kept: The bytes to keep at its end; `nil` to end the file after the note.
    ///   - loss: The bytes lost from later segments.
    /// - Returns: `false` if the segment has no head to keep, and was left as it is.
    func cut(_ path: String, keepingLast kept: UInt64?, after loss: Loss) -> Bool {
        guard let file = Descriptor(path: path, O_RDWR), let size = Files.size(path),
            let bytes = file.read(limit: Int(Self.sizeBytesMax) + 1), bytes.first != 0,
            var note = Self.note(in: bytes) ?? newNote(in: bytes, segmentSizeBytes: size)
        else { return false }
        let end = note.offset + UInt64(records(of: note, missingBytes: 0).count)
        var resumed = file.firstRecord(from: end)
        if let kept, case let wanted = max(size - min(kept, size), end * Self.holeFactor),
            min(wanted, size) > resumed
        {
            // End the hole just before a newline, so that readers find the next record.
            let from = min(wanted, size) - 1
            let rest = file.read(offset: from, limit: LogReader.blockSizeBytes)
            let last = from + UInt64(rest?.firstIndex(of: Self.newline) ?? 0)
            let first = resumed > end ? end : note.offset
            // If punching a hole fails, the segment stays whole until it can be truncated.
            guard magpie_punch_hole(path, first, last - first) == 0 else { return true }
            resumed = last + 1
        }
        note.removedBytes += loss.removedBytes + (kept == nil ? size - end : 0)
        let holes = loss.holeBytes + (kept == nil ? 0 : resumed - end)
        let text = records(of: note, missingBytes: note.removedBytes + holes)
        pwrite(file.number, text, text.count, off_t(note.offset))
        if kept == nil { ftruncate(file.number, off_t(end)) }
        return true
    }

    /// Finds the note about missing output that an earlier trim wrote, either just before the file
    /// hole or at the end of the file.
    private static func note(in bytes: [UInt8]) -> Note? {
        let end =
            Data(bytes).range(of: Data([newline, 0])).map { $0.lowerBound + 1 } ?? bytes.count
        let offset = end - noteSizeBytes
        guard offset > 0, bytes[offset - 1] == newline else { return nil }
        let fields = String(decoding: bytes[offset..<end], as: UTF8.self).split(separator: " ")
        guard fields.count > 2, fields[2].hasPrefix("F:"),
            let count = Int64(fields[2].dropFirst(2)).flatMap({ UInt64(exactly: $0) })
        else { return nil }
        return Note(offset: UInt64(offset), time: time(of: bytes[offset...]), removedBytes: count)
    }

    /// Chooses where the note about missing output goes: after the last whole line of the log's
    /// retained beginning, or in mid-line if a line is too long.
    private func newNote(in bytes: [UInt8], segmentSizeBytes size: UInt64) -> Note? {
        let room = Int(min(sizeBytes, size / Self.holeFactor)) - 2 * Self.noteSizeBytes
        let window = bytes.prefix(max(room, 0)).suffix(LogReader.blockSizeBytes)
        let lines = window.split(separator: Self.newline, omittingEmptySubsequences: false)
            .dropFirst(window.startIndex > 0 ? 1 : 0).dropLast()
        let whole = lines.last { LogReader.entry($0)?.bytes.last == Self.newline }
        guard let last = whole ?? lines.last else { return nil }
        var note = Note(
            offset: UInt64(last.endIndex + 1), time: Self.time(of: last), isLineOpen: whole == nil)
        note.removedBytes = UInt64(records(of: note, missingBytes: 0).count)
        return note
    }

    private static func time(of record: ArraySlice<UInt8>) -> String {
        let field = record.prefix(LogTime.sizeBytes).prefix { $0 > UInt8(ascii: " ") && $0 < 0x80 }
        return String(decoding: field, as: UTF8.self)
    }

    private func records(of note: Note, missingBytes: UInt64) -> [UInt8] {
        let size =
            missingBytes < 10 << 20 ? "\(missingBytes >> 10) KiB" : "\(missingBytes >> 20) MiB"
        let text =
            "magpie: \(size) of the log are left out here, counting 45 bytes more for each line; "
            + "to keep more, raise the daemon's --log-max"
        let prefix = "\(note.time) \(isShared ? "stdout" : "stderr") F"
        let suffix = "\(note.removedBytes) \(isShared ? "" : text)\n"
        let padding = Self.noteSizeBytes - prefix.utf8.count - 1 - suffix.utf8.count
        let record = "\(prefix):\(String(repeating: "0", count: padding))\(suffix)"
        return Array(((note.isLineOpen ? "\(prefix) \n" : "") + record).utf8)
    }
}
