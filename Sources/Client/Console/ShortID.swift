import ControlAPI
import Glibc
import Model

/// The form of a task's ID that a terminal shows: its last 12 hexadecimal digits.
///
/// An ID starts with a timestamp, so only its end is random. Twelve digits without a hyphen can't be
/// mistaken for an ID's prefix. Pipes and JSON always get whole IDs.
package enum ShortID {
    private static let digitCount = 12
    private static let wholeLength = 36

    /// The short form of the ID of a task or array member.
    package static func of(_ id: String) -> String {
        guard let member = MemberID(id) else { return String(id.suffix(digitCount)) }
        return MemberID(array: of(member.array), index: member.index).description
    }

    /// The seven digits that end the ID of the task with a Slurm job's number; `nil` if no job can
    /// have that number.
    package static func suffix(ofJob number: Int) -> String? {
        guard (0..<1 << 28).contains(number) else { return nil }
        return String(String(number | 1 << 28, radix: 16).dropFirst())
    }

    /// The text with short IDs if `descriptor` is a terminal, and otherwise unchanged.
    package static func shown(_ text: String, on descriptor: Int32 = 1, except own: [String] = [])
        -> String
    {
        isatty(descriptor) == 1 ? shortening(text, except: own) : text
    }

    /// Shortens the task IDs that stand as words in a text.
    ///
    /// An ID stays whole in a path, a file name or a setting, if it occurs in the user's `own`
    /// words, or if another ID in the text has the same short form.
    package static func shortening(_ text: String, except own: [String] = []) -> String {
        var bytes = Array(text.utf8)
        let found = bytes.indices.dropLast(wholeLength - 1).compactMap { start in
            id(at: start, in: bytes).map { (start: start, id: $0) }
        }
        let uses = Dictionary(Set(found.map(\.id)).map { (of($0), 1) }, uniquingKeysWith: +)
        for (start, id) in found.reversed()
        where uses[of(id)] == 1 && !own.contains(where: { $0.contains(id) }) {
            bytes.removeSubrange(start..<start + wholeLength - digitCount)
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func id(at start: Int, in bytes: [UInt8]) -> String? {
        guard bytes[start + 8] == UInt8(ascii: "-"),
            start == 0 || " ('".utf8.contains(bytes[start - 1])
        else { return nil }
        let id = String(decoding: bytes[start..<start + wholeLength], as: UTF8.self)
        let next = bytes[(start + wholeLength)...].prefix(2)
        let isWord =
            next.first.map { " ,;:)_'".utf8.contains($0) } ?? true
            || ". ".utf8.starts(with: next)
        // Messages quote the names of files.
        if start > 0, bytes[start - 1] == UInt8(ascii: "'"), next.first == UInt8(ascii: "'") {
            return nil
        }
        // Clients make UUIDs of version 7, and nodes give scheduled runs those of version 8.
        return isWord && "78".utf8.contains(bytes[start + 14]) && TaskID(id) != nil ? id : nil
    }
}
