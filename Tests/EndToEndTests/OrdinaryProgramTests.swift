import Foundation
import TestSupport
import Testing

/// Programs that work on the host also work under `client run`, with no options.
@Suite(.needsCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct OrdinaryProgramTests {
    private static let hasPrograms = ["g++", "python3", "node", "mvn", "java", "keytool"].allSatisfy
    {
        FileManager.default.isExecutableFile(atPath: "/usr/bin/\($0)")
    }

    private static let compile = """
        cd /tmp
        printf '#include <regex>\\nint main() {\\nreturn !std::regex_match("a", std::regex("a")); }' >a.cc
        g++ a.cc && ./a.out && echo compiled
        """

    @Test(
        .slow,
        .enabled(if: hasPrograms, "needs g++, python3, nodejs, maven and a Java runtime in /usr"))
    func `compilers and language runtimes work`() async throws {
        let rows: [(words: [String], expected: String)] = [
            (["sh", "-c", Self.compile], "compiled"),
            (["python3", "-c", "x=[0]*20_000_000; print(len(x))"], "20000000"),
            (["node", "-e", "console.log(require('os').userInfo().username)"], "root"),
            (["mvn", "-version"], "Apache Maven"),
            (["keytool", "-list", "-cacerts", "-storepass", "changeit"], "trustedCertEntry"),
        ]
        try await TestCluster.run(of: 1) { cluster in
            for row in rows {
                let result = try await cluster.nodes[0].client(["run"] + row.words)
                #expect(result.code == 0 && result.output.contains(row.expected), "\(result)")
            }
            let java = try await cluster.nodes[0].client(
                "run", "--memory", "256M", "java", "-XX:+PrintFlagsFinal", "-version")
            let heap = java.output.firstMatch(of: /\sMaxHeapSize\s+= (\d+)/).flatMap { Int($0.1) }
            #expect(try #require(heap, "\(java.errors)") <= 256 << 20)
        }
    }

    @Test func `a memory hog is killed with a reason, and others go on`() async throws {
        try await TestCluster.run(of: 1, options: ["--memory", "400M"]) { cluster in
            let node = cluster.nodes[0]
            let named = try await node.client("run", "-d", "--memory", "100M", "sleep", "1000")
            try await eventually("the named task runs") {
                try await cluster.tasks(seenBy: node).first?.state == "running"
            }
            let hog = try await node.client("run", "perl", "-e", "vec($x, 900 << 20, 8) = 1")
            #expect(hog.code == 137 && hog.errors.contains("without --memory"), "\(hog.errors)")
            let fits = try await node.client("run", "perl", "-e", "vec($x, 340 << 20, 8) = 1")
            #expect(fits.code == 0, "\(fits.errors)")
            let tasks = try await cluster.tasks(seenBy: node)
            #expect(tasks.first { named.output.hasPrefix($0.id) }?.state == "running")
        }
    }

    @Test func `a node whose task uses all its CPU takes no other until that ends`() async throws {
        try await TestCluster.run(of: 1, options: ["--cpus", "0.2"]) { cluster in
            let node = cluster.nodes[0]
            func submit(_ words: String...) async throws -> String {
                try await node.client(["run", "-d"] + words).output
                    .trimmingCharacters(in: .newlines)
            }
            let busy = try await submit("sh", "-c", "while :; do :; done")
            // Until the node has measured the busy loop's CPU use, new tasks still start, so keep
            // submitting until one has to wait.
            var waiting = ""
            try await eventually("a task waits because of measured use") {
                let tasks = try await cluster.tasks(seenBy: node)
                if tasks.allSatisfy({ $0.id == busy || $0.state == "complete" }) {
                    waiting = try await submit("true")
                }
                return try await node.client("why", waiting).output.contains("use more than")
            }
            _ = try await node.client("cancel", busy)
            #expect(try await node.client("wait", waiting).code == 0)
        }
    }

    @Test func `the doctor runs a container, and refuses a runtime that ignores read-only`()
        async throws
    {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-doctor-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let doctor = ["doctor", "--data-dir", folder.path]
        let good = try await Program.run("daemon", doctor)
        #expect(good.code == 0 && good.output.contains("a container ran"), "\(good)")
        let runtime = folder.appendingPathComponent("runtime")
        for version in ["0.17", "1.99"] {
            let script = """
                #!/bin/sh
                case " $* " in
                *" --version "*) echo "crun version \(version)"; exit ;;
                *" create "*) sed -i 's/,"rro"//g' config.json ;;
                esac
                exec crun "$@"

                """
            try script.write(to: runtime, atomically: true, encoding: .utf8)
            try FileManager.default.setAttributes(
                [.posixPermissions: 0o755], ofItemAtPath: runtime.path)
            let bad = try await Program.run("daemon", doctor + ["--runtime", runtime.path])
            #expect(bad.code == 1 && bad.output.contains("crun \(version)"), "\(bad)")
            #expect(bad.output.contains("read-only"), "\(bad)")
        }
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == ["runtime"])
        #expect(Leftovers.find(mentioning: folder.path, groups: []).isEmpty)
    }
}
