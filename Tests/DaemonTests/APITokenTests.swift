import ControlAPI
import Foundation
import Glibc
import Model
import NodeIO
import Testing

@testable import Daemon

/// Tokens for the API, without any server.
@Suite struct APITokenTests {
    private static let now = WallTime(milliseconds: 1_000_000)

    private static func secret(_ number: Int) -> [UInt8] {
        Array(repeating: 0, count: 30) + [UInt8(number >> 8), UInt8(number & 0xFF)]
    }

    private func store(
        _ count: Int, lifetime: Duration = .seconds(60)
    ) throws -> (APITokenStore, [String]) {
        var store = APITokenStore()
        let texts = try (0..<count).map { number in
            try store.make(
                .read, until: APITokenTests.now + lifetime, secret: APITokenTests.secret(number),
                at: APITokenTests.now
            ).text
        }
        return (store, texts)
    }

    @Test func `a token is valid until it expires, and no other text is`() throws {
        let (store, texts) = try store(2)
        let now = APITokenTests.now
        #expect(store.check(texts[0], at: now) == .good(store.records[0]))
        #expect(store.check(texts[1], at: now + .milliseconds(59_999)) == .good(store.records[1]))
        #expect(store.check(texts[1], at: now + .seconds(60)) == .expired(store.records[1]))
        for wrong in ["", "x", String(texts[0].dropLast()), texts[0] + "0", texts[0].uppercased()] {
            #expect(store.check(wrong, at: now) == .unknown)
        }
    }

    @Test func `a revoked token is invalid`() throws {
        var (store, texts) = try store(2)
        try store.revoke(store.records[0].name)
        #expect(store.check(texts[0], at: APITokenTests.now) == .revoked(store.records[0]))
        #expect(store.check(texts[1], at: APITokenTests.now) == .good(store.records[1]))
        #expect(throws: APITokenStore.Failure.unknown) { try store.revoke("") }
        #expect(throws: APITokenStore.Failure.unknown) { try store.revoke("zz") }
    }

    @Test
    func `the token count is bounded, and expired or revoked ones make room`()
        throws
    {
        var (store, _) = try store(APITokenStore.recordsMax)
        func make(at now: WallTime) throws {
            _ = try store.make(
                .read, until: now + .seconds(60), secret: APITokenTests.secret(5_000), at: now)
        }
        #expect(throws: APITokenStore.Failure.full) { try make(at: APITokenTests.now) }
        let third = store.records[2].name
        try store.revoke(third)
        try make(at: APITokenTests.now)
        #expect(store.records.count == APITokenStore.recordsMax)
        #expect(!store.records.contains { $0.name == third })
        #expect(throws: APITokenStore.Failure.full) { try make(at: APITokenTests.now) }
        try make(at: APITokenTests.now + .seconds(60))
        #expect(store.records.count == 1)
    }

    @Test func `the file holds no token, nobody else can read it, and it is read again`() throws {
        let folder = FileManager.default.temporaryDirectory.path + "/magpie-tokens-\(UUID())"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let service = try APITokenService(dataDirectory: folder)
        let (text, record) = try service.make(.submit, lifetime: .seconds(60))
        let file = "\(folder)/\(DataDirectory.apiTokensName)"
        let content = try String(contentsOfFile: file, encoding: .utf8)
        #expect(!content.contains(text.dropFirst(APITokenStore.prefix.count)))
        let mode = try FileManager.default.attributesOfItem(atPath: file)[.posixPermissions]
        #expect(mode as? Int == 0o600)
        let again = try APITokenService(dataDirectory: folder)
        #expect(try again.holder("Bearer \(text)", from: nil) == record)
        try again.revoke(record.name)
        #expect(throws: AccessDenied.self) {
            try APITokenService(dataDirectory: folder).holder("bearer \(text)", from: nil)
        }
        try "garbage".write(toFile: file, atomically: true, encoding: .utf8)
        #expect(throws: StartFailure.self) { try APITokenService(dataDirectory: folder) }
    }

    @Test func `a revoked token stays revoked after a power cut`() throws {
        let folder = FileManager.default.temporaryDirectory.path + "/magpie-tokens-\(UUID())"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let service = try APITokenService(dataDirectory: folder)
        let (_, record) = try service.make(.admin, lifetime: .seconds(60))
        let watch = inotify_init1(Int32(IN_CLOEXEC | IN_NONBLOCK))
        defer { close(watch) }
        #expect(inotify_add_watch(watch, folder, UInt32(IN_MOVED_TO | IN_OPEN)) >= 0)
        try service.revoke(record.name)
        // inotify can't report an fsync, so watch for the directory being opened instead, which
        // must happen after the rename.
        var steps: [String] = []
        var buffer = [UInt8](repeating: 0, count: 4_096)
        let count = read(watch, &buffer, buffer.count)
        buffer.withUnsafeBytes { bytes in
            var place = 0
            while place < count {
                let event = bytes.loadUnaligned(fromByteOffset: place, as: inotify_event.self)
                if event.mask & UInt32(IN_MOVED_TO) != 0 { steps.append("name") }
                if event.mask & UInt32(IN_ISDIR) != 0 { steps.append("directory") }
                place += MemoryLayout<inotify_event>.size + Int(event.len)
            }
        }
        #expect(steps == ["name", "directory"])
    }

    @Test func `ten wrong tokens block their source for a minute`()
        throws
    {
        func source(_ number: Int) -> PeerAddress {
            PeerAddress(ip: [10, 0, UInt8(number >> 8), UInt8(number & 0xFF)], port: 0)
        }
        let (first, second) = (source(0), source(9_999))
        var limiter = WrongTokenLimiter()
        let now = Instant(nanoseconds: 5)
        for _ in 1..<WrongTokenLimiter.wrongMax { limiter.note(first, at: now) }
        #expect(limiter.admits(first, at: now))
        limiter.note(first, at: now)
        #expect(!limiter.admits(first, at: now))
        #expect(limiter.admits(second, at: now))
        #expect(limiter.admits(first, at: now + WrongTokenLimiter.window))
        // With more than `sourcesMax` sources, the limiter forgets only the oldest.
        for number in 1..<WrongTokenLimiter.sourcesMax {
            limiter.note(source(number), at: now + .seconds(1))
        }
        #expect(!limiter.admits(first, at: now + .seconds(2)))
        limiter.note(second, at: now + .seconds(2))
        #expect(limiter.admits(first, at: now + .seconds(2)))
    }

    @Test func `an expired or revoked token does not count as a guess`() throws {
        let folder = FileManager.default.temporaryDirectory.path + "/magpie-tokens-\(UUID())"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let service = try APITokenService(dataDirectory: folder)
        let (spent, record) = try service.make(.read, lifetime: .seconds(60))
        let (good, _) = try service.make(.read, lifetime: .seconds(60))
        try service.revoke(record.name)
        for _ in 0...WrongTokenLimiter.wrongMax {
            #expect(throws: AccessDenied.self) { try service.holder("Bearer \(spent)", from: nil) }
        }
        #expect(try service.holder("Bearer \(good)", from: nil).role == .read)
    }

    @Test(arguments: [
        "sha256:" + String(repeating: "aB", count: 32),
        String(repeating: "ab", count: 32),
        "SHA256:" + Array(repeating: "ab", count: 32).joined(separator: ":"),
    ])
    func `a fingerprint is read however it is written`(text: String) {
        let bytes = [UInt8](repeating: 0xAB, count: 32)
        #expect(CertificateFingerprint(text) == CertificateFingerprint(sha256: bytes))
    }

    @Test(arguments: ["", "sha256:", "sha1:" + String(repeating: "ab", count: 20), "no"])
    func `an invalid fingerprint is refused`(text: String) {
        #expect(CertificateFingerprint(text) == nil)
    }
}
