import StateLiterals
import ArgumentParser
import ControlAPI
import Foundation
import Glibc
import NIOHTTP1
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import Console
@testable import Submission
@testable import Workspace

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct RunCommandTests {
    struct Row: CustomTestStringConvertible, Sendable {
        let words: [String]
        let command: [String]
        var testDescription: String { words.joined(separator: " ") }
    }

    @Test(arguments: [
        Row(words: ["ls", "-l"], command: ["ls", "-l"]),
        Row(words: ["ls", "--", "-l"], command: ["ls", "-l"]),
        Row(words: ["--", "ls", "-l"], command: ["ls", "-l"]),
        Row(words: ["-d", "--cpus", "2", "sh", "-c", "x -d"], command: ["sh", "-c", "x -d"]),
        Row(words: ["git", "log", "--", "f"], command: ["git", "log", "--", "f"]),
        Row(words: ["ls", "--help"], command: ["ls", "--help"]),
        Row(words: ["python", "-h"], command: ["python", "-h"]),
        Row(words: ["echo", "-N", "x"], command: ["echo", "-N", "x"]),
        Row(words: ["--", "-x", "y"], command: ["-x", "y"]),
        Row(words: ["echo", "", ""], command: ["echo", "", ""]),
    ])
    func `options end at the command`(row: Row) throws {
        let parsed = try RunCommand.parse(row.words)
        #expect(try parsed.request().checkedSpec().command == row.command)
    }

    @Test func `options become the spec`() throws {
        let command = try RunCommand.parse([
            "-e", "A=1", "-w", "/tmp", "--memory", "64M", "--restart", "on-failure:2", "-v",
            "/a:/b:ro", "--timeout", "1m", "true",
        ])
        let spec = try command.request().checkedSpec()
        #expect(spec.environment == ["A=1"])
        #expect(spec.workdir == "/tmp")
        #expect(spec.memory == 64 << 20)
        #expect(spec.restart == "on-failure:2")
        #expect(spec.volumes == ["/a:/b:ro"])
        #expect(spec.timeoutSeconds == 60)
    }

    @Test(arguments: [
        ["--memory", "lots", "true"], ["-v", "a:b", "true"], ["--restart", "sometimes", "true"],
        ["--timeout", "soon", "true"], ["--cpus", "0", "true"], [], ["--bogus", "true"], ["-x"],
        [""], ["-e", "=1", "true"], ["-w", "here", "true"],
    ])
    func `bad input is refused before anything is sent`(words: [String]) throws {
        let command = try RunCommand.parse(words)
        #expect(throws: (any Error).self) { try command.request().checkedSpec() }
    }

    struct BadInput: CustomTestStringConvertible, Sendable {
        let words: [String]
        /// The option and value with which the error message begins.
        let subject: String
        var testDescription: String { words.joined(separator: " ") }
    }

    @Test(arguments: [
        BadInput(words: ["--memory", "much"], subject: "--memory: much"),
        BadInput(words: ["--memory", "1K"], subject: "--memory: 1024"),
        BadInput(words: ["--timeout", "soon"], subject: "--timeout: soon"),
        BadInput(words: ["--timeout", "0"], subject: "--timeout: 0"),
        BadInput(words: ["--retain", "3651d"], subject: "--retain: "),
        BadInput(words: ["--grace", "2d"], subject: "--grace: "),
        BadInput(words: ["--restart", "maybe"], subject: "--restart: maybe"),
        BadInput(words: ["--max-attempts", "0"], subject: "--max-attempts: 0"),
        BadInput(words: ["--on-partition", "stop"], subject: "--on-partition: stop"),
        BadInput(words: ["--constraint", "zone"], subject: "--constraint: zone"),
        BadInput(words: ["-e", "=1"], subject: "--env: =1"),
        BadInput(words: ["-v", "a:b"], subject: "--volume: a:b"),
        BadInput(words: ["-w", "here"], subject: "--workdir: here"),
        BadInput(words: ["--ack", "zero"], subject: "--ack: zero"),
        BadInput(words: ["--pids", "1"], subject: "--pids: 1"),
        BadInput(words: ["--cpus", "0"], subject: "--cpus: 0"),
    ])
    func `bad input is named with its option`(row: BadInput) throws {
        let command = try RunCommand.parse(row.words + ["true"])
        let failure = #expect(throws: ClientFailure.self) { try command.request().checkedSpec() }
        #expect(failure?.message.hasPrefix("run: \(row.subject)") == true, "\(failure as Any)")
        #expect(failure?.code == 125)
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct GivenTextTests {
    @Test func `a non-UTF-8 argument is reported, and never altered`() {
        let good = ["rm", "", "ü €", "a\u{FFFD}"].map { Array($0.utf8) }
        #expect(throws: Never.self) { try UTF8Input.check(good) }
        let error = #expect(throws: InvalidInput.self) {
            try UTF8Input.check(good + [Array("caf".utf8) + [0xE9, 0x01]])
        }
        #expect(error?.cause.hasPrefix("the argument 'caf\\351\\001' is not UTF-8") == true)
    }

    @Test func `a local variable is passed on unchanged, or refused`() throws {
        let here = ["U": Array("ü=1".utf8), "E": [], "BAD": [0x61, 0xE9]]
        let settings = try EnvironmentVariables.taken(from: ["A=b=c", "U", "E", "NONE"]) {
            here[$0]
        }
        #expect(settings == ["A=b=c", "U=ü=1", "E="])
        let error = #expect(throws: InvalidInput.self) {
            try EnvironmentVariables.taken(from: ["BAD"]) { here[$0] }
        }
        #expect(error?.cause.contains("BAD") == true)
    }

    @Test func `a missing environment file is reported with its option`() throws {
        let command = try RunCommand.parse(["--env-file", "/nonexistent/env", "true"])
        let failure = #expect(throws: ClientFailure.self) { try command.request().checkedSpec() }
        #expect(
            failure?.message
                == "run: --env-file: the file /nonexistent/env can't be read (No such file or directory)"
        )
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct NodeOptionTests {
    @Test func `the node may be named before the command`() {
        let moved = ClientCommand.withNodeBehindCommand(["-N", "unix:/x", "run", "ls", "-l"])
        #expect(moved == ["run", "-N", "unix:/x", "ls", "-l"])
        #expect(
            ClientCommand.withNodeBehindCommand(["--node=h:1", "nodes", "-o", "json"])
                == ["nodes", "--node=h:1", "-o", "json"])
        #expect(
            ClientCommand.withNodeBehindCommand(["-N", "h:1", "nodes", "forget", "x"])
                == ["nodes", "forget", "-N", "h:1", "x"])
        #expect(ClientCommand.withNodeBehindCommand(["-N", "h:1"]) == ["-N", "h:1"])
        #expect(ClientCommand.withNodeBehindCommand(["run", "ls"]) == ["run", "ls"])
        #expect(ClientCommand.withNodeBehindCommand([]) == [])
    }

    @Test(arguments: [
        "nodes accept x", "notify set https://example.org/a", "notify test", "limits list",
        "image ls", "data ls", "schedule ls",
    ])
    func `the node may be named before a nested command`(line: String) throws {
        let words = line.components(separatedBy: " ")
        let moved = ClientCommand.withNodeBehindCommand(["-N", "h:1"] + words)
        #expect(moved == words.prefix(2) + ["-N", "h:1"] + words.dropFirst(2))
        _ = try ClientCommand.parseAsRoot(moved)
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ExitCodeTests {
    struct Row: CustomTestStringConvertible, Sendable {
        let state: String
        let exit: Int32?
        var reason = ""
        let code: Int32
        var testDescription: String { "\(state) \(exit.map(String.init) ?? "-") \(reason)" }
    }

    @Test(arguments: [
        Row(state: "complete", exit: 0, code: 0), Row(state: "failed", exit: 3, code: 3),
        Row(state: "failed", exit: 137, code: 137), Row(state: "failed", exit: 127, code: 127),
        Row(state: "failed", exit: nil, code: 1), Row(state: "canceled", exit: 143, code: 143),
        Row(state: "canceled", exit: nil, code: 143), Row(state: "canceled", exit: 0, code: 143),
        Row(state: "lost", exit: nil, code: 125), Row(state: "lost", exit: 0, code: 125),
        Row(state: "lost", exit: 143, code: 143),
        Row(state: "failed", exit: 0, reason: "used up its run time of 5.0 s", code: 124),
        Row(state: "failed", exit: 143, reason: "used up its run time of 5.0 s", code: 143),
        Row(state: "failed", exit: 0, code: 1),
    ])
    func `a task's end has the code that a shell would show`(row: Row) {
        var task = TaskView(id: "x", state: RunState(row.state), command: ["a"], submitted: "t")
        task.exitCode = row.exit
        task.reason = row.reason
        task.causes = TaskCause.all(in: task.reason, exitCode: task.exitCode)
        #expect(TaskEnd.code(of: task) == row.code)
        // If output is missing, exit code 0 becomes 125, so that the run doesn't look successful.
        let code = row.code == 0 ? 125 : row.code
        for (ending, code) in [
            (LogFeed.Ending(), row.code), (.init(hasGap: true), code), (.init(gap: "gone"), code),
        ] {
            #expect(TaskEnd.code(of: task, lacksOutput: ending.lacksOutput) == code)
        }
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct EndWordTests {
    @Test(
        arguments: [
            ("lost", "its node was lost", "was lost: its node was lost"), ("lost", "", "was lost"),
            ("canceled", "", "was canceled"), ("canceled", "by a test", "was canceled: by a test"),
            ("failed", "used up its run time", "failed: used up its run time"), ("failed", "", nil),
            ("complete", "a limit is not enforced", nil),
            ("failed", "a cause; limits not enforced on this node: CPU", "failed: a cause"),
        ] as [(String, String, String?)])
    func `a task's end is reported in whole sentences`(
        state: String, reason: String, words: String?
    ) {
        var task = TaskView(id: "x", state: RunState(state), command: ["a"], submitted: "t")
        task.reason = reason
        task.causes = TaskCause.all(in: reason, exitCode: task.exitCode)
        #expect(TaskEnd.words(on: task) == words)
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct LogFrameTests {
    @Test func `a gap in a lost attempt's log does not affect a later attempt`() throws {
        var progress = LogFeed(of: "a", LogSelection(), try Connection("unix:/none"))
        progress.heed(LogFrame(cursor: "1.7-0-5", hasGap: true))
        #expect(progress.hasGap)
        progress.heed(LogFrame(cursor: "1.9-0-0", isNewAttempt: true))
        #expect(!progress.hasGap && progress.cursor == "1.9-0-0")
        progress.heed(LogFrame(hasGap: true))
        #expect(progress.hasGap && progress.cursor == "1.9-0-0")
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct TableTests {
    @Test func `columns are as wide as their widest cell, without blanks at the end`() {
        var table = Table(header: ["A", "LONG"])
        table.rows.append(["wide cell", "x"])
        #expect(table.lines == ["A          LONG", "wide cell  x"])
    }

    @Test(
        arguments: [
            (0, "0"), (1_023, "1023"), (1_536, "1.5K"), (64 << 20, "64M"), (5 << 29, "2.5G"),
            (UInt64.max, "17179869183.9G"),
        ] as [(UInt64, String)])
    func `a size is shown in its largest unit, however large it is`(bytes: UInt64, text: String) {
        #expect(UsageText.short(bytes) == text)
    }

    @Test func `the node table accepts extreme capacity values`() {
        let node = NodeView(
            id: "i", name: "n", address: "a", state: "alive", eligible: true, voter: false,
            leader: false, running: 0, cpus: 4_294_967.295, memory: .max, load: 1e19,
            incarnation: 1, version: "0", labels: [])
        let lines = NodesListCommand.table([node], isWide: true).lines
        #expect(lines.last?.contains("17179869183.9G") == true)
    }

    @Test func `a state shows a pending cancel and an unconfirmed end`() {
        var task = TaskView(id: "x", state: "queued", command: ["a"], submitted: "t")
        #expect(ListCommand.shownState(of: task) == "queued")
        task.waitsFor = "its node n2 is dead"
        #expect(ListCommand.shownState(of: task) == "queued")
        task.state = "running"
        #expect(ListCommand.shownState(of: task) == "running (unreachable)")
        task.state = "queued"
        task.cancelRequested = true
        #expect(ListCommand.shownState(of: task) == "queued (canceling)")
        task.state = "canceled"
        #expect(ListCommand.shownState(of: task) == "canceled")
        task.unconfirmed = true
        #expect(ListCommand.shownState(of: task) == "canceled (unconfirmed)")
    }

    @Test func `frames are cut at line ends, however they arrive`() throws {
        let frame = LogFrame(stream: "stdout", data: Data("hi\n".utf8), cursor: "1.2-0-3")
        let bytes = Array(try JSONEncoder().encode(frame)) + [10]
        var lines = FrameLines<LogFrame>()
        var found: [LogFrame] = []
        for byte in bytes + bytes { found += try lines.take([byte]) }
        #expect(found == [frame, frame])
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ConnectionTests {
    @Test(arguments: [
        "unix:", "host", "host:port", "a:b:c", "", "http://x:1", ":80", "h/p:1", "u@h:1", "h:70000",
        "unix:/" + String(repeating: "x", count: 107),
    ])
    func `an invalid node address is refused`(name: String) {
        #expect(throws: InvalidInput.self) { try Connection(name, environment: [:]) }
    }

    @Test func `the node is the option's, else the variable's, else this machine's`() throws {
        let set = ["MAGPIE_NODE": "localhost:2", "MAGPIE_DATA_DIR": "/d"]
        #expect(try Connection("127.0.0.1:1", environment: set).name == "127.0.0.1:1")
        #expect(try Connection(nil, environment: set).name == "localhost:2")
        #expect(
            try Connection(nil, environment: ["MAGPIE_NODE": "", "MAGPIE_DATA_DIR": "/d"]).name
                == "unix:/d/api.sock")
        #expect(try Connection("[::1]:80", environment: [:]).name == "[::1]:80")
        #expect(throws: InvalidInput.self) { try Connection("", environment: set) }
    }

    @Test(arguments: ["10.0.0.1:80", "h:1", "127.0.0.1.evil.example:1", "[fd00::1]:80"])
    func `a remote node is not contacted without a login`(name: String) {
        let error = #expect(throws: InvalidInput.self) {
            try Connection(name, environment: ["HOME": "/nonexistent"])
        }
        #expect(error?.description.contains("client login \(name)") == true)
    }

    @Test(arguments: ["", "a/b", "a?b", "../x", "zz"])
    func `an invalid task ID is not sent`(fragment: String) {
        #expect(!Connection.isID(fragment))
    }

    @Test func `an ID may be in upper case`() {
        #expect(Connection.isID("01A2-F"))
    }

    @Test func `a node without a daemon says how to start one`() async {
        do {
            _ = try await Connection("unix:/nonexistent/api.sock")
                .nodes()
            Issue.record("there is no daemon")
        } catch let error as Unreachable {
            #expect(error.message.contains("daemon start"))
            #expect(error.cause == "No such file or directory")
            #expect(error.isRefused)
        } catch {
            Issue.record("\(error)")
        }
    }

    @Test func `a login to a closed port says so`() async {
        let error = await #expect(throws: Unreachable.self) {
            try await CertificateProbe.look(at: "127.0.0.1", port: 1, name: "127.0.0.1:1")
        }
        #expect(error?.cause == "Connection refused")
        #expect(error?.isRefused == true)
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct LoginStoreTests {
    @Test func `logins are stored privately, and a file that others can read is refused`()
        throws
    {
        let folder = FileManager.default.temporaryDirectory.path + "/magpie-logins-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let store = LoginStore(["XDG_CONFIG_HOME": folder])
        #expect(try store["a:1"] == nil)
        try store.set(Login(token: "t", certificate: Data([1]), authorities: nil), for: "a:1")
        try store.set(Login(token: "u", certificate: nil, authorities: ""), for: "b:2")
        #expect(try store["a:1"]?.token == "t")
        func mode(_ path: String) throws -> Int? {
            try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int
        }
        #expect(try mode(store.file) == 0o600)
        #expect(try mode("\(folder)/magpie") == 0o700)
        try store.set(nil, for: "a:1")
        #expect(try store["a:1"] == nil)
        #expect(try store["b:2"]?.token == "u")
        chmod(store.file, 0o640)
        let error = #expect(throws: InvalidInput.self) { try store["b:2"] }
        #expect(error?.description.contains("chmod 600") == true)
    }
}
