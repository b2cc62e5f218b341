import Foundation
import NodeIO
import Secrets
import Testing

@testable import Daemon

@Suite struct JoinTokenSourceTests {
    private let path = FileManager.default.temporaryDirectory.path + "/magpie-\(UUID().uuidString)"

    private func write(_ text: String, mode: mode_t = 0o600) throws {
        try Data(text.utf8).write(to: URL(fileURLWithPath: path))
        try #require(chmod(path, mode) == 0)
    }

    @Test(arguments: ["secret", "secret\n", " secret \r\n"])
    func `a token is read from its file without surrounding whitespace`(text: String) throws {
        defer { unlink(path) }
        try write(text)
        #expect(try JoinTokenSource.file(path).read() == "secret")
    }

    @Test func `a token file's size is bounded exactly`() throws {
        defer { unlink(path) }
        let longest = String(repeating: "a", count: SecretInput.sizeBytesMax)
        try write(longest)
        #expect(try JoinTokenSource.file(path).read() == longest)
        try write(longest + "\n")
        #expect(throws: StartFailure.self) { try JoinTokenSource.file(path).read() }
    }

    @Test(arguments: ["", "token: secret", String(repeating: "secret", count: 1_000)])
    func `an invalid token is refused with a remedy, and not shown`(text: String) throws {
        defer { unlink(path) }
        try write(text)
        let failure = try #require(throws: StartFailure.self) {
            try JoinTokenSource.file(path).read()
        }
        #expect(failure.message.contains("provide only the token"))
        #expect(!failure.message.contains("secret"))
    }

    @Test(arguments: ["token-file", "config"])
    func `a token in a file that others can read is refused`(option: String) throws {
        defer { unlink(path) }
        let given = [option: [path]]
        try write(option == "config" ? "token = secret\n" : "secret\n", mode: 0o644)
        let failure = #expect(throws: StartFailure.self) {
            try DaemonSettings(given: given).token.read()
        }
        #expect(failure?.message.hasSuffix("chmod 600 \(path)") == true)
        try #require(chmod(path, 0o600) == 0)
        #expect(try DaemonSettings(given: given).token.read() == "secret")
    }

    @Test func `either token option overrides the file, and both at once are refused`() throws {
        defer { unlink(path) }
        try write("token = old\n")
        let settings = try DaemonSettings(given: ["config": [path], "token-file": ["new"]])
        #expect(settings.token == .file("new"))
        #expect(throws: StartFailure.self) {
            try DaemonSettings(given: ["token": ["one"], "token-file": ["other"]])
        }
    }
}
