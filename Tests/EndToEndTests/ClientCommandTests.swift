import Foundation
import Glibc
import SystemPackage
import TestSupport
import Testing

/// The client as people and scripts use it, against nodes that did not run the task.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct ClientCommandTests {
    struct Row: CustomTestStringConvertible, Sendable {
        let arguments: [String]
        let code: Int32
        var output = ""
        var words = ""
        var testDescription: String { arguments.joined(separator: " ") }
    }

    static let rows = [
        Row(arguments: ["run", "no-such-program"], code: 127, words: "no-such-program"),
        Row(arguments: ["run", "/etc/passwd"], code: 126, words: "passwd"),
        Row(arguments: ["run", "sh", "-c", "kill -TERM $$"], code: 143),
        Row(
            arguments: [
                "run", "--memory", "16M", "sh", "-c",
                "x=$(head -c 60000000 /dev/zero | tr '\\0' a); echo ${#x}",
            ], code: 137, words: "--memory"),
        Row(arguments: ["run", "echo", "", "a b", "--", "-x"], code: 0, output: " a b -- -x\n"),
        Row(
            arguments: ["run", "-e", "A=b=c", "-e", "U=ü €", "sh", "--", "-c", "echo $A $U"],
            code: 0, output: "b=c ü €\n"),
        Row(arguments: ["run", "--bogus", "true"], code: 125, words: "--bogus"),
        Row(arguments: ["run"], code: 125, words: "specify a command"),
        Row(arguments: ["-N", "127.0.0.1:1", "run", "true"], code: 125, words: "daemon start"),
        Row(arguments: ["-N", "nowhere", "nodes"], code: 1, words: "HOST:PORT"),
        Row(arguments: ["status", "ffff0000"], code: 1, words: "no task"),
        Row(arguments: ["status", ""], code: 1, words: "not a valid task ID"),
        Row(arguments: ["cancel", "ffff0000"], code: 1, words: "no task"),
        Row(arguments: ["wait", "ffff0000"], code: 125, words: "no task"),
        Row(arguments: ["logs", "-f", "ffff0000"], code: 1, words: "no task"),
        Row(arguments: ["nodes", "forget", "nobody"], code: 1, words: "no node nobody"),
        Row(arguments: ["nodes", "forget", "node1"], code: 1, words: "alive"),
        Row(arguments: ["frobnicate"], code: 64, words: "frobnicate"),
        Row(arguments: ["list", "-o", "xml"], code: 64, words: "table"),
        Row(arguments: ["--version"], code: 0, output: "0.9.0\n"),
    ]

    @Test func `commands give the expected output, exit codes and messages`()
        async throws
    {
        try await TestCluster.run(of: 3) { cluster in
            // An allowed path that does not exist.
            let missing = cluster.shared.path + "/nonexistent"
            let rootless = Row(
                arguments: ["run", "--rootfs", missing, "true"], code: 125, words: missing)
            for (index, row) in (ClientCommandTests.rows + [rootless]).enumerated() {
                let result = try await cluster.nodes[index % 3].client(row.arguments)
                #expect(result.code == row.code, "\(row.testDescription): \(result.errors)")
                #expect(result.output == row.output, "\(row.testDescription)")
                #expect(
                    row.words.isEmpty || result.errors.contains(row.words), "\(result.errors)")
            }
            try await checkBytes(cluster)
            try await checkReaders(cluster)
            try await checkLists(cluster)
        }
    }

    @Test func `every command explains itself`() async throws {
        for words in [
            [], ["run"], ["nodes"], ["nodes", "forget"], ["list"], ["status"], ["logs"],
            ["cancel"], ["wait"], ["why"],
            ["kill"], ["stats"],
        ] as [[String]] {
            let help = try await Program.run("client", words + ["--help"])
            #expect(help.code == 0, "\(words)")
            #expect(help.output.contains("USAGE: client"), "\(words): \(help.output)")
        }
        for words in [[], ["start"], ["join"], ["token"], ["leave"], ["purge"]] as [[String]] {
            let help = try await Program.run("daemon", words + ["--help"])
            #expect(help.code == 0 && help.output.contains("USAGE: daemon"), "\(words)")
        }
    }

    @Test(arguments: ["run", "run --cpus 2", "schedule add", "schedule add nightly"])
    func `-h fits one screen, and names only options that --help has`(line: String) async throws {
        let words = line.components(separatedBy: " ")
        let short = try await Program.run("client", words + ["-h"])
        let full = try await Program.run("client", words + ["--help"]).output
        let lines = short.output.components(separatedBy: "\n")
        #expect(short.code == 0 && short.output.contains("USAGE: client \(words[0])"))
        #expect(lines.count <= 24 && lines.allSatisfy { $0.count <= 80 })
        for option in short.output.matches(of: /\s--?[a-z][a-z-]*[ ,]/) {
            #expect(full.contains(option.output.dropLast()))
        }
        #expect(full.contains("RESTART AND TIMEOUT OPTIONS:") && full.contains("--ulimit"))
    }

    @Test(arguments: [("run", 125), ("exec", 125), ("wait", 125), ("cancel", 64)])
    func `a command line that can't be passed on as it is does nothing`(
        command: String, code: Int32
    ) async throws {
        let script = "\(Program.path("client")) \(command) rm \"$(printf 'caf\\351')\""
        let result = try await Program.run("/bin/sh", ["-c", script])
        #expect(result.code == code)
        #expect(result.errors.contains("'caf\\351' is not UTF-8"), "\(result.errors)")
    }

    /// Checks that output arrives unchanged, even with NUL bytes, invalid UTF-8 or no final
    /// newline.
    private func checkBytes(_ cluster: TestCluster) async throws {
        var random = SystemRandomNumberGenerator()
        var bytes = Data((0..<300_000).map { _ in UInt8.random(in: 0...255, using: &random) })
        bytes += Data([0, 0, 0xFF, 0xFE, 10, 10, 0x61])
        try bytes.write(to: cluster.shared.appendingPathComponent("in"))
        let copy = cluster.shared.appendingPathComponent("out")
        let script =
            "\(Program.path("client")) run -v \(cluster.shared.path):/s:ro cat /s/in "
            + "> \(copy.path)"
        for node in cluster.nodes {
            let result = try await Program.run(
                "/bin/sh", ["-c", script], environment: node.environment)
            #expect(result.code == 0, "\(result.errors)")
            #expect(try Data(contentsOf: copy) == bytes)
        }
        // The client exits when its reader closes the pipe early.
        let closed = cluster.shared.appendingPathComponent("code").path
        let head =
            "(\(Program.path("client")) run sh -c 'while echo y; do :; done'; "
            + "echo $? > \(closed)) | head -n 1"
        let result = try await Program.run(
            "/bin/sh", ["-c", head], environment: cluster.nodes[0].environment)
        #expect(result.output == "y\n")
        #expect(result.errors.contains("stopping the task"), "\(result.errors)")
        #expect(try String(contentsOfFile: closed, encoding: .utf8) == "141\n")
        let id = result.errors.split(separator: " ").last.map(String.init) ?? ""
        let ended = try await cluster.nodes[1].client("wait", id.trimmingCharacters(in: .newlines))
        #expect(ended.code == 128 + SIGHUP, "\(ended.errors)")
    }

    /// The number of concurrent readers of one task's output.
    static let readerCount = 16

    /// A counter shared by concurrent tasks.
    private actor Tally {
        private var number = 0

        func count() -> Int {
            number += 1
            return number
        }
    }

    /// Checks that many readers of one task get the same output, and leave no descriptor open.
    private func checkReaders(_ cluster: TestCluster) async throws {
        let node = cluster.nodes[2]
        let reply = try await cluster.nodes[0].client(
            "run", "-d", "-v", "\(cluster.shared.path):/s", "sh", "-c",
            "echo a; until [ -e /s/readers ]; do sleep 0.05; done; echo b")
        let id = reply.output.trimmingCharacters(in: .whitespacesAndNewlines)
        let open = try await node.descriptorCount()
        let file = cluster.shared.appendingPathComponent("readers").path
        let beginning = Tally()
        try await withThrowingTaskGroup(of: ProgramResult.self) { group in
            for number in 0..<ClientCommandTests.readerCount {
                let errors = cluster.folder.appendingPathComponent("errors\(number)")
                group.addTask {
                    try await Program.watchClient(["logs", "-f", id], of: node, errors: errors) {
                        line, _ in
                        // End the task once all readers have its first line.
                        let count = line == "a" ? await beginning.count() : 0
                        guard count == ClientCommandTests.readerCount else { return }
                        _ = FileManager.default.createFile(atPath: file, contents: nil)
                    }
                }
            }
            for try await result in group {
                #expect(result.code == 0, "\(result.errors)")
                #expect(result.output == "a\nb\n")
            }
        }
        try await eventually("nothing stays open") { try await node.descriptorCount() <= open + 2 }
    }

    @Test func `following events ends with the task, or when nobody reads`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let file = cluster.shared.appendingPathComponent("go").path
            let reply = try await node.client(
                "run", "-d", "-v", "\(cluster.shared.path):/s", "sh", "-c",
                "until [ -e /s/go ]; do sleep 0.05; done")
            let id = reply.output.trimmingCharacters(in: .whitespacesAndNewlines)
            let errors = cluster.folder.appendingPathComponent("errors")
            let followed = try await Program.watchClient(
                ["events", "-f", id], of: node, errors: errors
            ) { line, _ in
                guard line.contains("  started") else { return }
                // The node's shutdown must not count as the task's end.
                await node.stop()
                try await node.start(["start"])
                _ = FileManager.default.createFile(atPath: file, contents: nil)
            }
            #expect(followed.code == 0, "\(followed.errors)")
            #expect(followed.output.contains("  ended"), "\(followed.output)")

            let client = Program.path("client")
            let code = cluster.folder.appendingPathComponent("code").path
            let script =
                "(\(client) events; echo $? > \(code)) | head -n 1 & "
                + "until [ -s \(code) ]; do \(client) run -d true > /dev/null; done; wait"
            let head = try await Program.run(
                "/bin/sh", ["-c", script], environment: node.environment)
            #expect(head.output.split(separator: "\n").count == 1, "\(head.output)")
            #expect(try String(contentsOfFile: code, encoding: .utf8) == "141\n")
        }
    }

    private func checkLists(_ cluster: TestCluster) async throws {
        let node = cluster.nodes[1]
        let queued = try await node.client("run", "-d", "--constraint", "nowhere=1", "true")
        let id = queued.output.trimmingCharacters(in: .whitespacesAndNewlines)
        let names = try await node.client("list", "--state", "queued", "-o", "name")
        #expect(names.output == id + "\n")
        let short = try await node.client(
            "status", String(id.suffix(10)).uppercased(), "-o", "name")
        #expect(short.output == id + "\n", "\(short.errors)")
        let many = try await node.client("status", String(id.prefix(3)))
        #expect(many.code == 1)
        #expect(many.errors.contains("is ambiguous"))
        let why = try await node.client("why", id, "-o", "json")
        #expect(why.output.contains("does not have the label nowhere=1"))
        #expect(try await node.client("logs", id).output.isEmpty)
        // An unknown ID fails `wait` at once, but does not stop `cancel` for the other IDs.
        #expect(try await node.client("wait", id, "ffff0000").code == 125)
        let cancel = try await node.client("cancel", "ffff0000", id)
        #expect(cancel.code == 1)
        let ended = try await node.client("wait", id)
        #expect(ended.code == 143, "\(ended.errors)")
        #expect(ended.output == "canceled\n")
        #expect(try await node.client("cancel", id).code == 0, "it is as wished")
        let status = try await node.client("status", id, "-o", "json")
        let object = try JSONSerialization.jsonObject(with: Data(status.output.utf8))
        let keys = Set(try #require(object as? [String: Any]).keys)
        #expect(
            keys.isSuperset(of: [
                "id", "state", "command", "node", "exit_code", "attempt", "token", "submitted",
                "started", "ended", "reason",
            ]))
    }

    @Test func `Ctrl-C is passed on, twice it cancels, and a lost daemon harms nothing`()
        async throws
    {
        try await TestCluster.run(of: 2) { cluster in
            let node = cluster.nodes[0]
            let errors = cluster.folder.appendingPathComponent("errors")
            let once = try await Program.watchClient(
                [
                    "run", "sh", "-c",
                    "trap 'echo got it; exit 7' INT; echo up; while :; do sleep 0.05; done",
                ], of: node, errors: errors
            ) { line, id in
                if line == "up" { kill(id, SIGINT) }
            }
            #expect(once.code == 7, "\(once.errors)")
            #expect(once.output == "up\ngot it\n")
            let twice = try await Program.watchClient(
                [
                    "run", "--grace", "1s", "sh", "-c",
                    "trap 'echo no' INT; echo up; while :; do sleep 0.05; done",
                ], of: node, errors: errors
            ) { _, id in
                // The client prints a line for each SIGINT; a second SIGINT within a second cancels
                // the task.
                kill(id, SIGINT)
            }
            #expect(twice.code == 143, "\(twice.errors)")
            #expect(twice.errors.contains("canceling the task"))

            let script =
                "i=0; while [ $i -lt 60 ]; do echo $i; i=$((i+1)); sleep 0.03; done; exit 9"
            let lost = try await Program.watchClient(
                ["run", "sh", "-c", script], of: node, errors: errors
            ) { line, _ in
                guard line == "5" else { return }
                await node.kill()
                try await node.start(["start"])
            }
            #expect(lost.code == 9, "\(lost.errors)")
            #expect(lost.output == (0..<60).map { "\($0)\n" }.joined())
        }
    }

    struct Farewell: CustomTestStringConvertible, Sendable {
        let signal: Int32
        var options: [String] = []
        let script: String
        let code: Int32
        let output: String
        let state: String
        var testDescription: String { "\(signal) \(options.joined(separator: " "))" }
    }

    static let farewells = [
        Farewell(
            signal: SIGTERM, script: "trap 'echo got it; exit 7' TERM", code: 7,
            output: "up\ngot it\n", state: "failed"),
        Farewell(
            signal: SIGHUP, script: "trap 'echo bye; exit 0' HUP", code: 0, output: "up\nbye\n",
            state: "complete"),
        // With `--restart always` the client must cancel the task. If it only forwarded the signal,
        // the task would restart.
        Farewell(
            signal: SIGHUP, options: ["--restart", "always"], script: "trap 'exit 7' TERM",
            code: 7, output: "up\n", state: "canceled"),
    ]

    @Test func `ending the client ends the task, in any state`() async throws {
        try await TestCluster.run(of: 2) { cluster in
            let node = cluster.nodes[0]
            let errors = cluster.folder.appendingPathComponent("errors")
            for row in ClientCommandTests.farewells {
                let script = "\(row.script); echo up; while :; do sleep 0.05; done"
                let end = try await Program.watchClient(
                    ["run"] + row.options + ["sh", "-c", script], of: node, errors: errors
                ) { line, id in
                    if line == "up" { kill(id, row.signal) }
                }
                #expect(end.code == row.code, "\(row.testDescription): \(end.errors)")
                #expect(end.output == row.output, "\(row.testDescription)")
                let last = try await cluster.tasks(seenBy: node).max { $0.id < $1.id }
                #expect(last?.state == row.state, "\(row.testDescription)")
            }
            try await checkQueued(node)
            try await checkCutOff(node, errors: errors)
        }
    }

    @Test func `a task whose node is lost runs again, unless it was told to end`() async throws {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            for node in cluster.nodes.dropFirst() {
                await node.stop()
                try await node.start(["start", "--label", "away=1"])
            }
            let again = try await loseNode(
                of: "[ -e /s/1 ] && echo again && exit 0; touch /s/1; echo up", at: "up", cluster)
            #expect(again.code == 0, "\(again.errors)")
            #expect(again.output == "up\nagain\n")
            // A second attempt prints nothing, and runs until it is canceled.
            let told = try await loseNode(
                of: "trap 'echo told' HUP; [ -e /s/2 ] || echo up; touch /s/2", at: "told", cluster)
            // The canceled task's exit code is 143 (SIGTERM), or 137 (SIGKILL) if the second
            // attempt had not started yet.
            #expect([137, 143].contains(told.code), "\(told.errors)")
            #expect(told.errors.contains("canceled"), "\(told.errors)")
        }
    }

    /// Runs a task that executes `script` and then loops forever, and kills the task's node once
    /// the task prints the line `last`.
    ///
    /// If the task prints "up" before that, the client is sent SIGHUP. The node is restarted at the
    /// end.
    private func loseNode(
        of script: String, at last: String, _ cluster: TestCluster
    ) async throws -> ProgramResult {
        let (here, errors) = (cluster.nodes[0], cluster.folder.appendingPathComponent("errors"))
        let (holders, lost) = AsyncStream<TestNode>.makeStream()
        let result = try await Program.watchClient(
            [
                "run", "--constraint", "away=1", "-v", "\(cluster.shared.path):/s", "sh", "-c",
                "\(script); while :; do sleep 0.05; done",
            ], of: here, errors: errors
        ) { line, id in
            guard line == last else {
                if line == "up" { kill(id, SIGHUP) }
                return
            }
            let task = try await cluster.tasks(seenBy: here).max { $0.id < $1.id }
            let holder = try #require(cluster.nodes.first { $0.name == task?.node })
            await holder.kill()
            lost.yield(holder)
        }
        lost.finish()
        for await node in holders { try await node.start(["start", "--label", "away=1"]) }
        return result
    }

    @Test(arguments: [[], ["-it"]])
    func `one Ctrl-C cancels a task that is still queued`(options: [String]) async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let shell = ["/bin/sh", "-c", #"trap : INT; env "$@"; echo "ended with $?""#, "sh"]
            let client = node.environment.map { "\($0)=\($1)" } + [Program.path("client").string]
            let run = ["run", "--constraint", "nowhere=1"] + options + ["true"]
            try await TestTerminal.run(shell + client + run) { terminal in
                try await eventually("the client says why") { terminal.screen.contains("nowhere") }
                try terminal.type("\u{3}")
                #expect(try await terminal.line(from: "ended with") == "ended with 143")
            }
            #expect(try await cluster.tasks(seenBy: node).map(\.state) == ["canceled"])
        }
    }

    /// Checks that a task that is still queued gets canceled.
    private func checkQueued(_ node: TestNode) async throws {
        let client = Program.path("client")
        let script =
            shellAwait + "\(client) run --constraint nowhere=1 true & "
            + "await sh -c '\(client) list --state queued -o name | grep -q .'; "
            + "kill -TERM $!; wait $!"
        let result = try await Program.run(
            "/bin/sh", ["-c", script], environment: node.environment)
        #expect(result.code == 143, "\(result.errors)")
        #expect(result.errors.contains("canceled"), "\(result.errors)")
    }

    /// Checks that a client that lost its node prints a cancel command that works.
    private func checkCutOff(_ node: TestNode, errors: URL) async throws {
        let left = try await Program.watchClient(
            ["run", "sh", "-c", "echo up; while :; do sleep 0.05; done"], of: node, errors: errors
        ) { _, id in
            await node.kill()
            kill(id, SIGTERM)
        }
        #expect(left.code == 143, "\(left.errors)")
        let words = left.errors.split(whereSeparator: \.isWhitespace).map(String.init)
        #expect(words.suffix(3).prefix(2) == ["client", "cancel"], "\(left.errors)")
        try await node.start(["start"])
        let id = try #require(words.last)
        #expect(try await node.client("cancel", id).code == 0)
        #expect(try await node.client("wait", id).code == 143)
        // Check that there was no second attempt, which could have changed the exit code to 137.
        let task = try await node.client("status", "-o", "json", id).output
        #expect(task.contains(/"attempt" *: *1/) && !task.contains(/"attempt" *: *2/), "\(task)")
    }
}
