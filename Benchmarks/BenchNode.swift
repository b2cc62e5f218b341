import ControlAPI
import Foundation
import Glibc
import Lock
import Subprocess
import SystemPackage

/// A real daemon that runs during a benchmark; stopped with SIGTERM.
struct BenchNode: Sendable {
    let name: String
    let address: String
    let directory: String
    /// The daemon's process ID.
    let process: Int32
    private let run: Task<Void, any Error>

    static func path(_ program: String) -> FilePath {
        let own = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath()
        return FilePath(own.deletingLastPathComponent().appendingPathComponent(program).path)
    }

    /// Runs `body` once a new cluster has all its voters; stops the daemons even on error.
    ///
    /// `daemon` is the executable to test; the default is in the benchmark program's folder.
    static func withCluster<Result>(
        of count: Int, in folder: String, daemon: FilePath = path("daemon"),
        options: [String] = [], _ body: ([BenchNode]) async throws -> Result
    ) async throws -> Result {
        var nodes: [BenchNode] = []
        do {
            let first = try await start(1, in: folder, daemon: daemon, ["start"] + options)
            nodes.append(first)
            let token = try await Program.run("daemon", ["token", "--data-dir", first.directory])
            let join = ["join", first.address, "--token", token.trimmed] + options
            while nodes.count < count {
                nodes.append(try await start(nodes.count + 1, in: folder, daemon: daemon, join))
            }
            while try await first.voterCount() < VoterChoice.voterCount(among: count) {
                try await Task.sleep(for: .milliseconds(100))
            }
            let result = try await body(nodes)
            for node in nodes { await node.stop() }
            return result
        } catch {
            for node in nodes { await node.stop() }
            throw error
        }
    }

    private func voterCount() async throws -> Int {
        let views = try await client(["nodes", "-o", "json"])
        return try JSONDecoder().decode([NodeView].self, from: Data(views.utf8))
            .count { $0.voter && $0.state == .alive }
    }

    /// Starts a daemon and waits for its `ready` line.
    static func start(
        _ number: Int, in folder: String, daemon: FilePath = path("daemon"), _ command: [String]
    ) async throws -> BenchNode {
        let name = "bench\(number)"
        let address = "127.0.0.\(100 + number):17946"
        let directory = "\(folder)/\(name)"
        let arguments =
            command + [
                "--name", name, "--data-dir", directory, "--bind", address, "--cpus", "4",
                "--memory", "8G", "--log-level", "error",
            ]
        let (ready, announce) = AsyncStream<Int32>.makeStream()
        let run = Task {
            defer { announce.finish() }
            _ = try await Subprocess.run(
                .path(daemon), arguments: Arguments(arguments), input: .none,
                output: .sequence, error: .discarded
            ) { execution in
                try await withTaskCancellationHandler {
                    for try await line in execution.standardOutput.strings()
                    where line.hasPrefix("ready ") {
                        announce.yield(execution.processIdentifier.value)
                    }
                } onCancel: {
                    try? execution.send(signal: .terminate)
                }
            }
        }
        for await process in ready {
            return BenchNode(
                name: name, address: address, directory: directory, process: process, run: run)
        }
        throw BenchFailure("node \(name) does not start: is the port free, and are you root?")
    }

    /// The daemon's memory at this moment.
    var memory: ProcessMemory { ProcessMemory(of: process) }

    /// The CPU time of the daemon's own threads so far, without that of the programs it starts.
    func cpuMilliseconds() throws -> Double {
        let stat = try String(contentsOfFile: "/proc/\(process)/stat", encoding: .utf8)
        let ticks = stat.split(separator: " ").dropFirst(13).prefix(2).compactMap { Double($0) }
        return ticks.reduce(0, +) * 1_000 / Double(sysconf(Int32(_SC_CLK_TCK)))
    }

    /// The URL of an API path on the node's Unix socket.
    func url(_ path: String) -> String { BenchNode.url(path, of: directory) }

    static func url(_ path: String, of directory: String) -> String {
        let socket =
            "\(directory)/api.sock".addingPercentEncoding(withAllowedCharacters: .alphanumerics)
            ?? ""
        return "http+unix://\(socket)\(path)"
    }

    func stop() async {
        run.cancel()
        _ = try? await run.value
        _ = try? await Program.run("daemon", ["purge", "--data-dir", directory])
    }

    @discardableResult
    func client(_ arguments: [String]) async throws -> String {
        try await Program.run(
            "client", ["-N", "unix:\(directory)/api.sock"].inserted(after: arguments))
    }
}

enum Program {
    static func run(_ name: String, _ arguments: [String]) async throws -> String {
        let result = try await Subprocess.run(
            .path(BenchNode.path(name)), arguments: Arguments(arguments),
            output: .string(limit: 64 << 20), error: .string(limit: 1 << 20))
        guard result.terminationStatus.isSuccess else {
            throw BenchFailure("\(name) \(arguments): \(result.standardError)")
        }
        return result.standardOutput
    }
}

struct BenchFailure: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) {
        self.description = description
    }
}

extension String {
    /// The string without surrounding whitespace and newlines.
    var trimmed: String { trimmingCharacters(in: .whitespacesAndNewlines) }
}

extension [String] {
    /// Returns `command` with these options inserted after its first word, the subcommand.
    fileprivate func inserted(after command: [String]) -> [String] {
        Array(command.prefix(1)) + self + command.dropFirst()
    }
}
