import Foundation
import Model
import TestSupport
import Testing

@testable import FileTrees

/// Checks, with random folders, ignore rules, tasks and edits, that downloads never lose content
/// that exists only locally.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct LocalContentPropertyTests {
    /// Writes random shell commands; every file that they write has unique content.
    private struct Author {
        var generator: SeededGenerator
        var count = 0

        private static let names = [
            "a", "b", "out", "log.txt", "log.txt.task", "env", "__pycache__",
        ]

        mutating func pick(_ choices: [String]) -> String {
            choices[Int.random(in: choices.indices, using: &generator)]
        }

        mutating func path() -> String {
            (0..<Int.random(in: 1...3, using: &generator)).map { _ in pick(Self.names) }
                .joined(separator: "/")
        }

        mutating func rules() -> String {
            let lines = (0..<3).map { _ in
                pick(["", "", "", "!", "/"]) + pick(Self.names + ["*.txt", "*"])
                    + pick(["", "", "/"])
            }
            return "printf '%s\\n' '\(lines.joined(separator: "' '"))' > "
                + pick([".gitignore", ".magpieignore"])
        }

        /// A random shell script that changes files.
        ///
        /// It creates symlinks only at the top level, so none points outside the scratch folder.
        mutating func script(_ steps: Int, as who: String) -> String {
            (0..<steps).map { _ in
                count += 1
                let (path, top, text) = (path(), pick(Self.names), "\(who)-\(count)")
                let parent = "mkdir -p $(dirname \(path))"
                let command = pick([
                    "\(parent); echo \(text) > \(path)", "\(parent); echo \(text) > \(path)",
                    "\(parent); echo \(text) >> \(path)", "rm -rf \(path)",
                    "rm -rf \(path); \(parent); echo \(text) > \(path)",
                    "rm -rf \(top); mkdir -p \(path); echo \(text) > \(path)/a",
                    "mkdir -p \(top); echo \(text) > \(top)/\(pick(["pyvenv.cfg", "CACHEDIR.TAG"]))",
                    "rm -rf \(top); ln -s \(pick(["../outside", "../outside/a", path])) \(top)",
                    "cp -p \(path) old; echo \(text) > \(path); touch -r old \(path); rm old",
                ])
                return "{ \(command); } 2>/dev/null || true"
            }.joined(separator: "\n")
        }
    }

    /// The contents of all regular files below these folders, except ignore files.
    private func contents(_ folders: String, _ trip: RoundTrip) throws -> Set<Substring> {
        let listing = try trip.scratch.shell(
            "find \(folders) -type f ! -name '.*ignore' -print0 | xargs -0r md5sum | cut -c1-32")
        return Set(listing.split(separator: "\n"))
    }

    /// Runs one seed, and returns the messages that its merges had for the user.
    private func play(_ seed: UInt64) throws -> [String] {
        var author = Author(generator: SeededGenerator(seed: seed))
        let trip = try RoundTrip()
        var downloaded: Set<Substring> = []
        var notes: [String] = []
        try trip.local(author.script(14, as: "user"))
        for round in 1...3 {
            try trip.local(author.rules() + "\n" + author.script(4, as: "user"))
            try trip.send()
            let sent = try contents("node/work", trip)
            // In round 2, download a second time from the same, still running task.
            for _ in 0..<(round == 2 ? 2 : 1) {
                try trip.task(author.script(10, as: "task"))
                try trip.local(author.script(2, as: "user"))
                let before = try contents("here outside", trip)
                let isForced = author.pick(["no", "no", "no", "yes"]) == "yes"
                try trip.fetch { $0.policy.force = isForced }
                let after = try contents("here outside", trip)
                let lost = before.subtracting(after).subtracting(sent).subtracting(downloaded)
                #expect(lost.isEmpty, "seed \(seed), round \(round)")
                downloaded.formUnion(after.subtracting(before))
                notes += trip.notes
                // The task's files must have arrived too, unless the merge reported that it skipped
                // a cache or a virtual environment.
                guard
                    !trip.notes.contains(where: { $0.hasPrefix("cache") || $0.hasPrefix("virtual") }
                    )
                else { continue }
                let missing = try contents("node/work", trip).subtracting(sent).subtracting(after)
                #expect(missing.isEmpty, "seed \(seed), round \(round)")
            }
        }
        return notes
    }

    @Test func `no content that existed only locally is gone after a download`() throws {
        let seeds = ProcessInfo.processInfo.environment["MAGPIE_FILE_SEEDS"].flatMap(UInt64.init)
        let notes = try (1...(seeds ?? 30)).flatMap(play)
        let kinds = Set(notes.map { $0.prefix { $0 != " " } })
        #expect(kinds.isSuperset(of: ["replaced", "beside", "virtualEnvironment", "cache"]))
    }
}
