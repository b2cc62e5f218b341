import Foundation
import NodeIO
import Secrets
import Testing

@testable import Daemon

/// Reading text files in the forms in which editors save them.
@Suite struct SavedFileTests {
    struct Style: CustomTestStringConvertible, Sendable {
        let testDescription: String
        let save: @Sendable (String) -> [UInt8]

        init(_ name: String, _ save: @escaping @Sendable (String) -> [UInt8]) {
            (testDescription, self.save) = (name, save)
        }

        init(_ name: String, end: String, mark: String = "", as encoding: String.Encoding = .utf8) {
            self.init(name) {
                Array((mark + $0.replacing("\n", with: end)).data(using: encoding) ?? Data())
            }
        }
    }

    static let styles = [
        Style("LF", end: "\n"), Style("CRLF", end: "\r\n"), Style("CR", end: "\r"),
        Style("CRCRLF", end: "\r\r\n"), Style("trailing blanks", end: " \t\u{A0}\n"),
        Style("UTF-8 with BOM", end: "\r\n", mark: "\u{FEFF}"),
        Style("concatenated", end: "\n\u{FEFF}"), Style("Latin-1", end: "\n", as: .isoLatin1),
        Style("UTF-16LE", end: "\r\n", mark: "\u{FEFF}", as: .utf16LittleEndian),
        Style("UTF-16BE", end: "\n", mark: "\u{FEFF}", as: .utf16BigEndian),
        Style("UTF-16LE without BOM", end: "\r\n", as: .utf16LittleEndian),
        Style("UTF-32LE", end: "\n", mark: "\u{FEFF}", as: .utf32LittleEndian),
        Style("no last newline") { $0.utf8.dropLast() }, Style("Ctrl-Z") { $0.utf8 + [0x1A] },
    ]

    private let path = FileManager.default.temporaryDirectory.path + "/magpie-\(UUID().uuidString)"

    private func write(_ bytes: [UInt8]) throws {
        try Data(bytes).write(to: URL(fileURLWithPath: path))
        try #require(chmod(path, 0o600) == 0)
    }

    private func parse(_ bytes: some Sequence<UInt8>) throws -> [String: [String]] {
        try DaemonSettings.parse(TextFile(bytes: Array(bytes)), path: "f")
    }

    @Test(arguments: styles)
    func `a configuration means the same however it is saved`(style: Style) throws {
        defer { unlink(path) }
        try write(style.save("# für uns\nname = alpha # größer\n\nlabel=a=1\nlabel = 'b=2'\n"))
        #expect(try DaemonSettings.file(path) == ["name": ["alpha"], "label": ["a=1", "b=2"]])
    }

    @Test(arguments: styles)
    func `a token is the same however it is saved`(style: Style) throws {
        defer { unlink(path) }
        try write(style.save("# für uns\n\nsecret\n"))
        #expect(try SecretInput.file(path) == "secret")
    }

    @Test(arguments: [
        (#""a # b" # c"#, "a # b"), ("“a”", "a"), ("a#b", "a#b"), ("it's", "it's"),
        ("\u{301}a", "\u{301}a"), ("''", ""),
    ])
    func `quotes and comments are no part of a value`(written: String, value: String) throws {
        #expect(try parse("name =\(written)".utf8) == ["name": [value]])
    }

    @Test func `an existing path keeps what looks like a comment`() throws {
        let directory = path + " #2"
        try #require(mkdir(directory, 0o700) == 0)
        defer { rmdir(directory) }
        #expect(try parse("data-dir = \(directory)".utf8) == ["data-dir": [directory]])
    }

    @Test(arguments: [
        (Array("#\r\nname = \"a".utf8), "f, line 2: the quotes"),
        (Array("#\rname = ".utf8) + [0xE9], "f, line 2: the value is not UTF-8"),
    ])
    func `a bad value is refused with its line`(bytes: [UInt8], words: String) {
        let failure = #expect(throws: StartFailure.self) { try parse(bytes) }
        #expect(failure?.message.hasPrefix(words) == true)
    }

    @Test func `anything but a text file is refused`() {
        #expect(throws: TextFile.Failure.notText) { try TextFile(bytes: [0xFF, 0xFE, 0x41]) }
        #expect(throws: TextFile.Failure.notText) { try TextFile(bytes: [0x7F, 0x45, 0x4C, 0]) }
        #expect(throws: TextFile.Failure.unreadable(EISDIR)) { try TextFile(path: "/") }
        #expect(throws: TextFile.Failure.tooLarge(sizeBytesMax: 9)) {
            try TextFile(path: "/dev/zero", sizeBytesMax: 9)
        }
    }

    @Test func `a list in a variable is split at every comma`() {
        #expect(
            DaemonSettings.environment(["MAGPIE_LABEL": "a=1, b=2,\u{301}c=3,"])
                == ["label": ["a=1", "b=2", "\u{301}c=3"]])
    }
}
