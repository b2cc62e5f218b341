import Glibc

/// A text file that a person has saved, with any editor on any system.
///
/// It reads UTF-8, UTF-16 and UTF-32, with or without a byte order mark, and lines that end in LF,
/// CRLF or CR. It works on bytes: `String` takes CRLF for one character.
package struct TextFile: Sendable {
    /// Why a file gives no text.
    package enum Failure: Error, Equatable, CustomStringConvertible {
        /// The system refused, with this `errno`.
        case unreadable(Int32)
        /// The file is larger than its reader allows.
        case tooLarge(sizeBytesMax: Int)
        /// The file holds NUL characters, or broken UTF-16 or UTF-32.
        case notText

        /// What follows the file's name in a message.
        package var description: String {
            switch self {
            case .unreadable(let code): "can't be read (\(String(cString: strerror(code))))"
            case .tooLarge(let limit):
                "is larger than \(limit) bytes; check that it is the right one"
            case .notText: "is not a text file; save it as UTF-8"
            }
        }
    }

    /// One line, without its line end.
    package struct Line: Equatable, Sendable {
        /// Its position, from 1.
        package let number: Int
        /// Its text; U+FFFD stands for bytes that are not UTF-8.
        package let text: String
        /// Whether all of it was UTF-8; comments need not be.
        package let isUTF8: Bool

        /// Whether it is empty, only blanks, or a comment that starts with `#`.
        package var isBlankOrComment: Bool {
            let first = text.unicodeScalars.first { !$0.properties.isWhitespace }
            return first == nil || first == "#"
        }
    }

    /// All lines, the empty ones too.
    package let lines: [Line]

    /// The default limit of a file's size: several times a system's bundle of certificates.
    package static let sizeBytesMax = 4 << 20

    /// Reads a file or a pipe.
    package init(path: String, sizeBytesMax: Int = TextFile.sizeBytesMax) throws(Failure) {
        guard let file = fopen(path, "re") else { throw .unreadable(errno) }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16 << 10)
        while feof(file) == 0 {
            let count = Int(fread(&chunk, 1, chunk.count, file))
            guard ferror(file) == 0 else { throw .unreadable(errno) }
            bytes += chunk[..<count]
            guard bytes.count <= sizeBytesMax else { throw .tooLarge(sizeBytesMax: sizeBytesMax) }
        }
        try self.init(bytes: bytes)
    }

    /// Reads the content of a file.
    package init(bytes: [UInt8]) throws(Failure) {
        guard var rest = TextFile.utf8(bytes)?[...], !rest.contains(0) else { throw .notText }
        // DOS tools end a file with Ctrl-Z.
        if rest.last == 0x1A { rest.removeLast() }
        var lines: [Line] = []
        while !rest.isEmpty {
            var line = rest.prefix { $0 != 0x0A && $0 != 0x0D }
            rest = rest.dropFirst(line.count)
            rest = rest.dropFirst(rest.starts(with: [0x0D, 0x0A]) ? 2 : 1)
            // Concatenated files have byte order marks in the middle.
            while line.starts(with: [0xEF, 0xBB, 0xBF]) { line = line.dropFirst(3) }
            let valid = String(validating: line, as: UTF8.self)
            lines.append(
                Line(
                    number: lines.count + 1, text: valid ?? String(decoding: line, as: UTF8.self),
                    isUTF8: valid != nil))
        }
        self.lines = lines
    }

    /// The lines without surrounding blanks, each ended by LF: the form that PEM parsers need.
    package var normalizedText: String { lines.map { TextFile.trimmed($0.text) + "\n" }.joined() }

    /// A text without the blanks around it.
    package static func trimmed(_ text: String) -> String {
        var scalars = text.unicodeScalars.drop(while: \.properties.isWhitespace)
        while scalars.last?.properties.isWhitespace == true { scalars = scalars.dropLast() }
        return String(String.UnicodeScalarView(scalars))
    }

    /// Converts UTF-16 and UTF-32 to UTF-8; `nil` when they are broken.
    ///
    /// Without a byte order mark, the NUL bytes of a first ASCII character give the encoding away.
    private static func utf8(_ bytes: [UInt8]) -> [UInt8]? {
        for (width, isBigEndian) in [(4, false), (4, true), (2, false), (2, true)] {
            func unit(at offset: Int) -> UInt32 {
                let part = bytes[offset..<(offset + width)]
                return (isBigEndian ? Array(part) : part.reversed()).reduce(0) {
                    $0 << 8 | UInt32($1)
                }
            }
            guard bytes.count >= width, unit(at: 0) == 0xFEFF || (1..<0x80).contains(unit(at: 0))
            else { continue }
            guard bytes.count.isMultiple(of: width) else { return nil }
            let units = stride(from: 0, to: bytes.count, by: width).map(unit)
            let text =
                width == 4
                ? String(validating: units, as: UTF32.self)
                : String(validating: units.map { UInt16($0) }, as: UTF16.self)
            return text.map { Array($0.utf8) }
        }
        return bytes
    }
}
