import ControlAPI
import Foundation
import Model
import Secrets
import Testing

@testable import APIClient
@testable import ClientFixtures
@testable import Workspace

/// Parsing of `--each-line` input files, in the formats that editors save.
@Suite struct EntryListTests {
    private static let text = " a b \r\n\r\n \t\n\u{FEFF}é😀\u{A0}\r#c\t "
    private static let entries = ["a b", "é😀", "#c\t"]

    /// Parses `bytes` as an `--each-line` file; returns its entries, or only the error message.
    private func read(_ bytes: some Sequence<UInt8>, isNulSeparated: Bool = false) throws
        -> [String]
    {
        let folder = try ScratchFolder()
        try Data(bytes).write(to: URL(filePath: "\(folder.path)/list"))
        do {
            let list = try EntryList(path: "\(folder.path)/list", isNulSeparated: isNulSeparated)
            return try (1...UInt32(list.count)).map {
                String(decoding: try list.entry($0) ?? [], as: UTF8.self)
            }
        } catch let error as InvalidInput {
            return [error.cause]
        }
    }

    @Test func `encodings and line ends change nothing, wherever a block ends`() throws {
        let encodings: [String.Encoding] = [
            .utf8, .utf16LittleEndian, .utf16BigEndian, .utf32BigEndian,
        ]
        for encoding in encodings {
            let bytes = Array(try #require("\u{FEFF}\(Self.text)".data(using: encoding)))
            #expect(try read(bytes) == Self.entries, "\(encoding)")
            var (whole, bytewise) = (TextLineReader(), TextLineReader())
            let lines = try (bytes.map { [$0] } + [[]]).flatMap {
                try bytewise.lines(in: $0, isLast: $0.isEmpty)
            }
            #expect(try lines == whole.lines(in: bytes, isLast: true), "\(encoding)")
        }
    }

    @Test func `NUL-separated entries are exact, and a long list survives the spool`() throws {
        let exact = [
            "\u{FEFF}a\r\n", "", " ", String(repeating: "x", count: ArrayEntries.sizeBytesMax),
        ]
        let entries = exact + (1...3_000).map { String(repeating: "\($0)", count: 200) }
        for ending in ["", "\0"] {
            let list = entries.joined(separator: "\0") + ending
            let isSame = try read(list.utf8, isNulSeparated: true) == entries
            #expect(isSame)
        }
    }

    @Test func `a bad list is refused with its line`() throws {
        let long = [UInt8](repeating: 0x78, count: ArrayEntries.sizeBytesMax + 1)
        let rows: [(bytes: [UInt8], isNulSeparated: Bool, cause: String)] = [
            ([], true, "the list is empty"),
            ([0xEF, 0xBB, 0xBF, 0x0D, 0x0A], false, "the list is empty"),
            (Array(".\0./ab\0./c\0x".utf8), false, "line 1 has a NUL byte; use -0"),
            (Array("a\r\n\r\nb\0".utf8), false, "line 3 has a NUL byte"),
            ([0x61, 0x0A, 0xE9], false, "line 2 is not UTF-8"),
            ([0xFF, 0xFE, 0x0A, 0, 0x3D, 0xD8], false, "line 2 is not valid UTF-16"),
            ([0x0A] + long, false, "line 2 is longer than 65536 bytes"),
            ([0] + long, true, "entry 2 is longer than 65536 bytes"),
        ]
        for row in rows {
            let result = try read(row.bytes, isNulSeparated: row.isNulSeparated)[0].prefix(300)
            #expect(result.contains(row.cause))
        }
    }
}
