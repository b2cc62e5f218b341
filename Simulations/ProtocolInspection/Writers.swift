@testable import Cron
@testable package import Model

/// Encoders for formats that production code only parses, for testing the parsers.
extension LocalMinute {
    /// The date and time, such as `2026-03-29 02:30`.
    package var text: String {
        let written = ZoneRules.utc.instant(of: self).description
        return "\(written.prefix(10)) \(written.dropFirst(11).prefix(5))"
    }
}

extension ChunkLog {
    /// Encodes records as one log line, as `magpie-chunk` does.
    package static func frame(_ records: [UInt8]) -> [UInt8] { ChunkLogLines.line(of: records) }
}

extension ChunkLogLines {
    static func line(of records: [UInt8]) -> [UInt8] {
        var escaped: [UInt8] = []
        for byte in records {
            switch byte {
            case newline: escaped.append(innerNewline)
            case escape, mark, innerNewline: escaped += [escape, byte | escapedBit]
            default: escaped.append(byte)
            }
        }
        return [mark] + escaped + hash(of: escaped[...]) + [newline]
    }
}
