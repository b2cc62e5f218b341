import Foundation
import TestSupport
import Testing

/// Checks the current programs against each release's stored data and interfaces
/// (`Docs/Reference/Upgrading.md`).
///
/// The scripts in `Tests/Compatibility` do the work, since they must also run the released
/// programs.
@Suite(.needsCore, .serialized, .needs("jq"), .needs("python3"), .timeLimit(.minutes(30)))
struct CompatibilityTests {
    private static let releases = [
        "0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0",
    ]
    /// The releases whose state this run opens; only the slow tests open those in between.
    private static let opened =
        runsSlowTests ? releases : [releases[0], releases[releases.count - 1]]

    #if arch(x86_64)
        private static let isX86 = true
    #else
        private static let isX86 = false
    #endif

    @Test(
        .needsContainers, .enabled(if: isX86, "the stored node needs x86-64"), arguments: opened)
    func `a node's state from a release opens whole, and its work goes on`(release: String)
        async throws
    {
        _ = try await output(of: "check-state", release)
    }

    @Test func `every released command and option still exists`() async throws {
        try await expectFacts(of: "commands.txt", from: "describe-commands")
    }

    @Test(.needsContainers, .enabled(if: isX86, "the image needs x86-64"))
    func `every released route, JSON key and environment variable still exists`() async throws {
        try await expectFacts(of: "node.txt", from: "describe-node")
    }

    @Test(arguments: releases)
    func `a study goes on from the runs that a release stored`(release: String) async throws {
        try await Checkout.withScratchDirectory { directory in
            let stored = try String(contentsOfFile: path("runs.jsonl", release), encoding: .utf8)
            let runs = directory.appendingPathComponent("runs.jsonl")
            try Data(stored.utf8).write(to: runs)
            // The simulator fails on any unreadable line, so success shows that it read the old
            // runs.
            let result = try await Program.run(
                "simulate", ["study", path("study.yaml", release), "--out", directory.path])
            #expect(result.code == 0, "\(result.errors)")
            #expect(try String(contentsOf: runs, encoding: .utf8).hasPrefix(stored))
        }
    }

    private func path(_ name: String, _ release: String) -> String {
        Checkout.path("Tests/Compatibility/Released/\(release)/\(name)")
    }

    private func output(of script: String, _ arguments: String...) async throws -> String {
        let result = try await Program.run(
            Checkout.path("Tests/Compatibility/\(script)"), [Program.folder.path] + arguments)
        try #require(result.code == 0, "\(result.output)\(result.errors)")
        return result.output
    }

    /// Expects `script` to print every line of `file`, which holds the script's recorded output and
    /// exists for each earlier release.
    private func expectFacts(of file: String, from script: String) async throws {
        let lines = try await output(of: script).split(separator: "\n")
        // Lines have the form `key: type`, but a key with a null value was recorded without a type.
        // Add today's keys without their types, so that those recorded lines match too.
        let today = Set(lines + lines.map { $0.split(separator: ": ")[0] })
        for release in Self.releases {
            let recorded = try String(contentsOfFile: path(file, release), encoding: .utf8)
                .split(separator: "\n")
            try #require(!recorded.isEmpty)
            let missing = recorded.filter { !today.contains($0) }
            #expect(missing.isEmpty, "release \(release)")
        }
    }
}
