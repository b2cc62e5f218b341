import Foundation
import Model
import TestSupport
import Testing

/// Runs random programs locally in one folder, and with `--here --delete` in another.
///
/// After each run the folders must be equal, or the client must have reported each differing path.
/// In a project, the programs run from a subfolder, and no difference is allowed.
///
/// The client cannot detect the removal of a file that it never uploaded, so a program that clears
/// an ignored folder always refills it.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct ResultPropertyTests {
    /// A random test case; the lowest three bits of its seed choose the options.
    private struct Story {
        let downloads: Bool
        let ignores: Bool
        let isArray: Bool
        private var random: SeededGenerator

        init(seed: UInt64) {
            (downloads, ignores, isArray) = (seed & 1 != 0, seed & 2 != 0, seed & 4 != 0)
            random = SeededGenerator(seed: seed)
        }

        mutating func options() -> String {
            (downloads ? "--download a --download ign " : "")
                + (isArray ? "--array 1-2 --chunk \(pick([1, 2]))" : "")
        }

        /// A random script; the two array members share folders, but use different file names.
        mutating func program() -> String {
            let members = (isArray ? [1, 2] : [1]).map { member in
                "\(member)) " + (0..<8).map { _ in step(member) }.joined(separator: "; ") + ";;"
            }
            return
                "exec 2>/dev/null; case ${MAGPIE_ARRAY_INDEX:-1} in \(members.joined()) esac; true"
        }

        private mutating func step(_ member: Int) -> String {
            let folders = ["a/b\(member)", "a/c\(member)", "d\(member)"]
            let (folder, other) = (pick(folders + [".", "a"]), pick(folders + [".", "a"]))
            let (name, otherName) = (
                pick(["x", "y"]) + "\(member)", pick(["x", "y"]) + "\(member)"
            )
            let (file, text) = ("\(folder)/\(name)", pick(["same", "\(random.next() % 100)"]))
            let ignored = "echo \(text) \(pick([">", ">>"]))ign/\(name)"
            return pick([
                "mkdir -p \(folder); echo \(text) >\(file)",
                "mkdir -p \(folder); echo \(text) >>\(file)",
                "mkdir -p \(other); mv -T \(file) \(other)/\(otherName)",
                "mkdir -p a; mv -T \(pick(folders)) \(pick(folders))",
                "rm \(file)", "rm -r \(pick(folders))",
                "mkdir -p \(folder); ln -sfT \(otherName) \(file)",
                "\(isArray ? "" : pick(["", "rm -rf ign; "]))mkdir -p ign; \(ignored)",
            ])
        }

        private mutating func pick<Value>(_ values: [Value]) -> Value {
            values[Int(random.next() % UInt64(values.count))]
        }
    }

    /// `list FOLDER` prints a line for each entry that is compared: its path, its kind and its content.
    private static let helpers = #"""
        list() (
            cd "$1"
            find $COMPARED -name .magpie -prune -o -type f -printf '%p file ' -exec sh -c 'xargs <"$0"' {} \; \
                -o -printf '%p %y %l\n' 2>/dev/null | sed 's|^\./||' | sort
        )

        """#

    @Test(.slow) func `the folders end up equal, or the client names what differs`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            var differenceCount = 0
            for seed in 0..<16 as Range<UInt64> {
                differenceCount += try await tell(seed, on: cluster)
            }
            #expect(differenceCount > 0)
        }
    }

    @Test(.slow) func `in a project the folders match, ignored files included`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            for seed in 16..<32 as Range<UInt64> where Story(seed: seed).ignores {
                let differenceCount = try await tell(seed, on: cluster, isProject: true)
                #expect(differenceCount == 0, "seed \(seed)")
            }
        }
    }

    @Test func `a few random programs match, in a project and outside`() async throws {
        let ignoring = try #require((16..<32).first { Story(seed: $0).ignores })
        try await TestCluster.run(of: 1) { cluster in
            for seed in 0..<2 as Range<UInt64> { _ = try await tell(seed, on: cluster) }
            #expect(try await tell(ignoring, on: cluster, isProject: true) == 0)
        }
    }

    /// Runs one seed, and returns how many differences from a local run the client reported.
    private func tell(_ seed: UInt64, on cluster: TestCluster, isProject: Bool = false) async throws
        -> Int
    {
        var story = Story(seed: seed)
        var shell = UserShell(
            folder: cluster.folder.appendingPathComponent("user\(seed)"), node: cluster.nodes[0],
            variables: ["COMPARED": story.downloads ? "a ign" : "."])
        try await shell.run("mkdir sent; echo \(story.ignores ? "ign/" : "") >sent/.gitignore")
        if isProject { try await shell.run("git init -q; client init") }
        var count = 0
        for _ in 0..<4 {
            shell.variables["PROGRAM"] = story.program()
            let report = try await shell.run(
                Self.helpers + #"""
                    rm -rf local; cp -a sent local
                    for member in 1 2; do (cd local; MAGPIE_ARRAY_INDEX=$member sh -c "$PROGRAM"); done
                    (cd sent; exits 0 client run \#(isProject ? "" : "--here") --delete \#(story.options()) sh -c "$PROGRAM") ||
                        said 'matche[sd] no file'
                    list local >expected; list sent >found
                    comm -3 expected found | awk '{ print $1 }' | sort -u | xargs echo differing
                    grep -v 'moved .*, which the task deleted' "$OWN/errors" || true
                    """#)
            let lines = report.split(separator: "\n")
            let named = Set(lines.dropFirst().flatMap { $0.split { " ,;".contains($0) } })
            for path in lines[0].split(separator: " ").dropFirst() {
                let isNamed = named.contains { path == $0 || path.hasPrefix("\($0)/") }
                #expect(
                    isNamed && story.ignores && path.hasPrefix("ign/"),
                    "seed \(seed): \(path) differs after: \(shell.variables["PROGRAM"] ?? "")\n\(report)"
                )
                count += 1
            }
        }
        return count
    }
}
