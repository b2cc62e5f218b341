/// Splits a text of any length into lines, block by block, and converts them to UTF-8.
///
/// It reads UTF-8, UTF-16 and UTF-32, and lines that end in LF, CRLF or CR. Lines that are neither
/// UTF-16 nor UTF-32 are not validated.
package struct TextLineReader: Sendable {
    /// Why a line cannot be read.
    package enum Failure: Error, Equatable {
        /// The line has a NUL character.
        case nul(line: Int)
        /// The line is invalid UTF-16 or UTF-32.
        case brokenEncoding(line: Int)
        /// The line is longer than the reader allows.
        case tooLong(line: Int)
    }

    private typealias Encoding = (width: Int, isBigEndian: Bool)

    private let needsMark: Bool
    private let lineSizeBytesMax: Int
    private var encoding: Encoding?
    /// The first bytes of a character that continues in the next block.
    private var undecoded: [UInt8] = []
    private var line: [UInt8] = []
    private var number = 1
    private var isAfterReturn = false

    private static let mark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// Starts at the first byte of a text.
    ///
    /// - Parameters:
    ///   - needsMark: Whether UTF-16 and UTF-32 need a byte order mark. Otherwise the NUL bytes of a
    ///     first ASCII character give the encoding away.
    ///   - lineSizeBytesMax: The longest line, in UTF-8.
    package init(needsMark: Bool = false, lineSizeBytesMax: Int = .max) {
        self.needsMark = needsMark
        self.lineSizeBytesMax = lineSizeBytesMax
    }

    /// Takes the next block, and returns the lines that it completes, without their ends.
    package mutating func lines(in block: [UInt8], isLast: Bool) throws(Failure) -> [[UInt8]] {
        undecoded += block
        guard encoding != nil || undecoded.count >= 4 || isLast else { return [] }
        let (text, isBroken) = decode(isLast: isLast)
        var lines: [[UInt8]] = []
        var start = 0
        for index in text.indices where text[index] <= 0x0D {
            let byte = text[index]
            guard byte != 0 else { throw .nul(line: number) }
            guard byte == 0x0A || byte == 0x0D else { continue }
            if byte == 0x0D || !isAfterReturn || index > start {
                try append(text[start..<index])
                lines.append(endLine())
            }
            (start, isAfterReturn) = (index + 1, byte == 0x0D)
        }
        if start < text.count { isAfterReturn = false }
        try append(text[start...])
        guard !isBroken else { throw .brokenEncoding(line: number) }
        // DOS tools end a file with Ctrl-Z.
        if isLast, line.last == 0x1A { line.removeLast() }
        if isLast, !line.isEmpty { lines.append(endLine()) }
        return lines
    }

    private mutating func append(_ bytes: ArraySlice<UInt8>) throws(Failure) {
        line += bytes
        // Concatenated files have byte order marks in the middle.
        var start = 0
        while line[start...].starts(with: Self.mark) { start += Self.mark.count }
        line.removeFirst(start)
        guard line.count <= lineSizeBytesMax else { throw .tooLong(line: number) }
    }

    private mutating func endLine() -> [UInt8] {
        defer { (line, number) = ([], number + 1) }
        return line
    }

    /// Converts the buffered characters to UTF-8, up to the first invalid one.
    private mutating func decode(isLast: Bool) -> (text: [UInt8], isBroken: Bool) {
        let encoding = encoding ?? detectEncoding()
        self.encoding = encoding
        guard encoding.width > 1 else {
            defer { undecoded = [] }
            return (undecoded, false)
        }
        var text: [UInt8] = []
        var offset = 0
        while var value = unit(at: offset, encoding) {
            var length = encoding.width
            if encoding.width == 2, (0xD800..<0xDC00).contains(value) {
                guard let low = unit(at: offset + 2, encoding) else { break }
                guard (0xDC00..<0xE000).contains(low) else { return (text, true) }
                (value, length) = (0x10000 + (value - 0xD800) << 10 + (low - 0xDC00), 4)
            }
            guard let scalar = Unicode.Scalar(value) else { return (text, true) }
            text += scalar.utf8
            offset += length
        }
        undecoded.removeFirst(offset)
        return (text, isLast && !undecoded.isEmpty)
    }

    private func detectEncoding() -> Encoding {
        let candidates: [Encoding] = [(4, false), (4, true), (2, false), (2, true)]
        return candidates.first { encoding in
            guard let first = unit(at: 0, encoding) else { return false }
            return first == 0xFEFF || !needsMark && (1..<0x80).contains(first)
        } ?? (1, false)
    }

    private func unit(at offset: Int, _ encoding: Encoding) -> UInt32? {
        guard offset + encoding.width <= undecoded.count else { return nil }
        return (0..<encoding.width).reduce(0) { value, place in
            let byte = undecoded[
                offset + (encoding.isBigEndian ? place : encoding.width - 1 - place)]
            return value << 8 | UInt32(byte)
        }
    }
}
