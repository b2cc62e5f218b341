import Glibc

/// A text file that a person has saved, with any editor on any system.
///
/// It reads UTF-8, UTF-16 and UTF-32, with or without a byte order mark, and lines that end in LF,
/// CRLF or CR. Lines are split as bytes, because `String` treats CRLF as one character.
package struct TextFile: Sendable {
    /// Why a file can't be read as text.
    package enum Failure: Error, Equatable, CustomStringConvertible {
        /// Opening or reading failed with this `errno`.
        case unreadable(Int32)
        /// The file is larger than its reader allows.
        case tooLarge(sizeBytesMax: Int)
        /// The file holds NUL characters, or broken UTF-16 or UTF-32.
        case notText

        /// The cause, worded to follow the file's name in an error message.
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
        /// The line number, from 1.
        package let number: Int
        /// The line's text; U+FFFD stands for bytes that are not UTF-8.
        package let text: String
        /// Whether the whole line was valid UTF-8; comments need not be.
        package let isUTF8: Bool

        /// Whether the line is empty, only blanks, or a comment that starts with `#`.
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
        var reader = TextLineReader()
        guard let lines = try? reader.lines(in: bytes, isLast: true) else { throw .notText }
        self.lines = lines.enumerated().map { position, line in
            let valid = String(validating: line, as: UTF8.self)
            return Line(
                number: position + 1, text: valid ?? String(decoding: line, as: UTF8.self),
                isUTF8: valid != nil)
        }
    }

    /// The lines without surrounding blanks, each ended by LF: the form that PEM parsers need.
    package var normalizedText: String { lines.map { TextFile.trimmed($0.text) + "\n" }.joined() }

    /// A text without the blanks around it.
    package static func trimmed(_ text: String) -> String {
        var scalars = text.unicodeScalars.drop(while: \.properties.isWhitespace)
        while scalars.last?.properties.isWhitespace == true { scalars = scalars.dropLast() }
        return String(String.UnicodeScalarView(scalars))
    }
}
