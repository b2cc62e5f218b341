import Cluster
import Foundation
import TestSupport
import Testing

@testable import Daemon

/// A submitter keeps their name while the directory service is down.
@Suite(.sharesCore, .timeLimit(.minutes(30))) final class UserNamesTests: Sendable {
    private let folder = FileManager.default.temporaryDirectory.path + "/magpie-names-\(UUID())"

    init() throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    /// The name that a newly started daemon gives a UID, if NSS answers as `lookUp` does.
    private func name(of user: UInt32, _ lookUp: @escaping @Sendable () throws -> String?)
        async throws -> String
    {
        try await UserNames(dataDirectory: folder) { _ in try lookUp() }.name(ofUser: user)
    }

    @Test func `a name outlasts a failed or empty lookup, and gives way to a new one`() async throws
    {
        #expect(try await name(of: 1_574) { nil } == "1574")
        #expect(try await name(of: 1_574) { "ada" } == "ada")
        #expect(try await name(of: 1_574) { nil } == "ada")
        #expect(try await name(of: 1_574) { throw Refusal(.unavailable, "down") } == "ada")
        #expect(try await name(of: 1_574) { "lovelace" } == "lovelace")
        #expect(try await name(of: 1_574) { nil } == "lovelace")
        #expect(try await name(of: 1_575) { "lovelace" } == "lovelace")
        #expect(try await name(of: 1_574) { nil } == "1574")
    }

    @Test func `a failed lookup of an unknown UID is refused`() async {
        await #expect(throws: Refusal.self) {
            try await self.name(of: 1_574) { throw Refusal(.unavailable, "down") }
        }
    }

    @Test func `the stored names are bounded`() async throws {
        let file = URL(fileURLWithPath: "\(folder)/\(UserNames.fileName)")
        let names = (1..<UInt32(UserNames.namesMax)).map { ($0, "user\($0)") }
        try JSONEncoder().encode(Dictionary(uniqueKeysWithValues: names)).write(to: file)
        for user in [100_000, 100_001] as [UInt32] {
            _ = try await name(of: user) { "new\(user)" }
            let stored = try JSONDecoder().decode(
                [UInt32: String].self, from: Data(contentsOf: file))
            #expect(stored.count == UserNames.namesMax && stored[user] == "new\(user)")
        }
    }
}
