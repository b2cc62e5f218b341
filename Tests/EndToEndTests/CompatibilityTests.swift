import Foundation
import Testing

/// Today's programs against what the released version stored and offered (`Docs/Install.md`).
///
/// The scripts in `Tests/Compatibility` do the work, since they must also run the released programs.
@Suite(
    .serialized,
    .enabled(
        if: FileManager.default.isExecutableFile(atPath: "/usr/bin/jq"),
        "the compatibility tests need jq"), .timeLimit(.minutes(10)))
struct CompatibilityTests {
    #if arch(x86_64)
        private static let canRunNodes = TestCluster.canRunContainers
    #else
        private static let canRunNodes = false
    #endif

    @Test(.enabled(if: canRunNodes, "the stored node needs root and x86-64"))
    func `a node's state from the released version opens whole`() async throws {
        _ = try await output(of: "check-state")
    }

    @Test func `every released command and option still exists`() async throws {
        let missing = try await facts(of: "commands.txt", missingFrom: "describe-commands")
        #expect(missing.isEmpty)
    }

    @Test(.enabled(if: canRunNodes, "a real node with an image needs root and x86-64"))
    func `every released route, JSON key and environment variable still exists`() async throws {
        let missing = try await facts(of: "node.txt", missingFrom: "describe-node")
        #expect(missing.isEmpty)
    }

    @Test func `a study goes on from the runs that the released version stored`() async throws {
        try await Checkout.withScratchDirectory { directory in
            let stored = try String(contentsOfFile: released("runs.jsonl"), encoding: .utf8)
            let runs = directory.appendingPathComponent("runs.jsonl")
            try Data(stored.utf8).write(to: runs)
            // The simulator refuses a file with a line that it cannot read.
            let result = try await Program.run(
                "simulate", ["study", released("study.yaml"), "--out", directory.path])
            #expect(result.code == 0, "\(result.errors)")
            #expect(try String(contentsOf: runs, encoding: .utf8).hasPrefix(stored))
        }
    }

    private func released(_ name: String) -> String {
        Checkout.path("Tests/Compatibility/Released/\(name)")
    }

    private func output(of script: String) async throws -> String {
        let result = try await Program.run(
            Checkout.path("Tests/Compatibility/\(script)"), [Program.folder.path])
        try #require(result.code == 0, "\(result.output)\(result.errors)")
        return result.output
    }

    /// The recorded lines that a script does not print for today's programs.
    private func facts(of file: String, missingFrom script: String) async throws -> [Substring] {
        let recorded = try String(contentsOfFile: released(file), encoding: .utf8)
            .split(separator: "\n")
        try #require(!recorded.isEmpty)
        let lines = try await output(of: script).split(separator: "\n")
        // A key that was null is recorded without a type, and may have any type today.
        let today = Set(lines + lines.map { $0.split(separator: ": ")[0] })
        return recorded.filter { !today.contains($0) }
    }
}
