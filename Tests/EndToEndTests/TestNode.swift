import Foundation
import Glibc
import Subprocess
import SystemPackage
import TestSupport

/// A real daemon, started and ended by a test.
actor TestNode {
    nonisolated let name: String
    nonisolated let address: String
    nonisolated let dataDirectory: URL
    private let options: [String]
    /// The prefix of the daemon's command line.
    private let entrance: [String]
    /// The unprivileged user who runs all of the node's commands; `nil` for root.
    nonisolated let user: TestUser?
    /// `KEY=VALUE` for the daemon's environment.
    private var variables: [String] = []
    private var process: (id: pid_t, run: Task<Int32, any Error>)?

    /// A command prefix that starts a daemon in its own Unix session, as systemd does, and stops it
    /// when the test process exits.
    ///
    /// The kernel divides CPU time among sessions and cgroups. If the daemons shared the tests'
    /// session, all of them together would get no more CPU than a single container's monitor.
    private static let session = ["/usr/bin/setpriv", "--pdeathsig", "TERM", "/usr/bin/setsid"]

    init(
        name: String, address: String, dataDirectory: URL, options: [String], entrance: [String],
        user: TestUser? = nil
    ) {
        self.name = name
        self.address = address
        self.dataDirectory = dataDirectory
        self.options = options
        self.entrance = entrance
        self.user = user
    }

    /// Sets an environment variable for the daemons that are started from now on.
    func set(_ key: String, to value: String) { variables.append("\(key)=\(value)") }

    /// Starts the daemon, and waits for its `ready` line.
    ///
    /// - Parameter command: `start`, or `join SEED --token …`.
    /// - Throws: `NeverHappened` when the daemon ends before it is ready.
    func start(_ command: [String]) async throws {
        let wrappers =
            Self.session + entrance + (user?.entrance ?? [])
            + (variables.isEmpty ? [] : ["/usr/bin/env"] + variables)
        let arguments =
            wrappers + [Program.path("daemon").string] + command + [
                "--name", name, "--data-dir", dataDirectory.path, "--bind", address, "--cpus", "2",
                "--memory", "2G",
                // Use a closed port as the default registry, so that no test contacts a public one.
                "--default-registry", "127.0.0.1:1",
            ] + options
        let (ready, announce) = AsyncThrowingStream<pid_t, any Error>.makeStream()
        let logPath = FilePath(dataDirectory.path + ".log")
        let log = try FileDescriptor.open(
            logPath, .writeOnly, options: [.create, .append], permissions: .ownerReadWrite)
        let run = Task {
            defer {
                SuiteTimes.countEndedProgram()
                let said = (try? String(contentsOfFile: logPath.string, encoding: .utf8)) ?? ""
                announce.finish(
                    throwing: NeverHappened(description: "daemon ended early: \(said.suffix(500))"))
            }
            return try await Subprocess.run(
                .path(FilePath(arguments[0])), arguments: Arguments(Array(arguments.dropFirst())),
                input: .none,
                output: .sequence,
                error: .fileDescriptor(log, closeAfterSpawningProcess: true)
            ) { execution in
                for try await line in execution.standardOutput.strings()
                where line.hasPrefix("ready ") {
                    announce.yield(pid_t(execution.processIdentifier.value))
                }
            }.terminationStatus.shellCode
        }
        for try await id in ready {
            process = (id, run)
            return
        }
        // The test was canceled while the daemon started, so leave no process behind.
        run.cancel()
        _ = try? await run.value
        throw CancellationError()
    }

    /// Sends SIGKILL to the daemon; its containers live on.
    func kill() async {
        await end(with: SIGKILL)
    }

    /// Sends SIGTERM, or another signal, to the daemon; its containers live on.
    ///
    /// - Returns: The daemon's exit code; `nil` when it did not run.
    @discardableResult
    func stop(_ signal: Int32 = SIGTERM) async -> Int32? {
        await end(with: signal)
    }

    var processID: pid_t? { process?.id }

    /// How many descriptors the daemon has open.
    func descriptorCount() throws -> Int {
        guard let process else { return 0 }
        return try FileManager.default.contentsOfDirectory(atPath: "/proc/\(process.id)/fd").count
    }

    /// Sends a signal that does not end the daemon.
    func signal(_ signal: Int32) {
        if let process { Glibc.kill(process.id, signal) }
    }

    /// Waits until the daemon has ended by itself.
    func waitForEnd() async {
        guard let process else { return }
        _ = await TestNode.exitCode(of: process.run)
        self.process = nil
    }

    @discardableResult
    private func end(with signal: Int32) async -> Int32? {
        guard let process else { return nil }
        Glibc.kill(process.id, signal)
        // A failed test may have left the daemon under SIGSTOP, where it cannot handle the signal
        // until it gets SIGCONT.
        Glibc.kill(process.id, SIGCONT)
        let code = await TestNode.exitCode(of: process.run)
        self.process = nil
        return code
    }

    /// Waits for a daemon to exit, and kills it if the test is canceled, for example by its time
    /// limit.
    private static func exitCode(of run: Task<Int32, any Error>) async -> Int32? {
        await withTaskCancellationHandler {
            try? await run.value
        } onCancel: {
            run.cancel()
        }
    }

    /// Removes every container that the ended daemon left behind.
    func purge() async throws {
        let result = try await Program.run(
            "daemon", ["purge", "--unstored", "--data-dir", dataDirectory.path], as: user)
        guard result.code == 0 else { throw NeverHappened(description: result.errors) }
    }

    /// Runs the client against this node.
    nonisolated func client(_ arguments: String...) async throws -> ProgramResult {
        try await client(arguments)
    }

    /// Variables that point the client at this node, and hide the tester's registry credentials.
    nonisolated var environment: [String: String] {
        [
            "MAGPIE_NODE": "unix:\(dataDirectory.path)/api.sock",
            "DOCKER_CONFIG": "\(dataDirectory.path).docker",
            "REGISTRY_AUTH_FILE": "\(dataDirectory.path).auth.json",
        ]
    }

    /// Runs the client against this node.
    nonisolated func client(_ arguments: [String]) async throws -> ProgramResult {
        try await Program.run(
            "client", arguments, as: user, environment: environment)
    }
}
