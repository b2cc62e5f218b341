import CShims
import Foundation
import Glibc
import Model

/// Runs an additional program in a task's container: the node's side of `client exec`.
///
/// The runtime's process stays a child of the daemon and passes on the exit code. A marker in the
/// program's environment identifies its descendants, which are killed when it ends. A restarted daemon
/// uses the marker to find processes that the previous one could not kill.
final class ExecSession: SessionEndpoint {
    /// The environment variable that marks the processes of exec sessions.
    static let mark = "MAGPIE_CALL"
    /// How long the runtime may take to start a program.
    private static let startTimeMax: Duration = .seconds(10)

    private let oci: ContainerRuntime
    private let paths: ContainerPaths
    private let program: ExecProgram
    private let number: UInt64
    private var runtime: pid_t?
    private var session: pid_t?

    init(_ oci: ContainerRuntime, _ paths: ContainerPaths, _ program: ExecProgram, number: UInt64) {
        self.oci = oci
        self.paths = paths
        self.program = program
        self.number = number
    }

    private func file(_ ending: String) -> String {
        "\(oci.configuration.runDirectory)/calls/\(number).\(ending)"
    }

    // MARK: Start

    func open() throws(ContainerFailure) -> SessionPump.Ends {
        do {
            guard let process = paths.program else {
                throw RunnerError("the task is no longer running")
            }
            let specification = try ExecProcessSpec(
                program, in: paths, beside: process, mark: "\(ExecSession.mark)=\(number)",
                on: oci.configuration.rootlessUser)
            try Files.write(Array(specification.json), to: file("json"))
            return try spawn()
        } catch let failure as ContainerFailure {
            throw failure
        } catch {
            throw ContainerFailure("\(error)")
        }
    }

    private func spawn() throws(RunnerError) -> SessionPump.Ends {
        var ends = SessionPump.Ends()
        var theirs: [Int32] = []
        defer { for descriptor in theirs { Glibc.close(descriptor) } }
        var arguments =
            oci.options + ["--log", file("log"), "exec"]
            + ["--process", file("json"), "--pid-file", file("pid")]
        guard program.terminal == nil else {
            arguments += ["--console-socket", file("sock"), "\(paths.id)"]
            return try spawnWithTerminal(arguments)
        }
        let output = try Spawner.pipe()
        theirs.append(output.writer)
        ends.outputs.append((output.reader, .stdout))
        do {
            let errors = try Spawner.pipe()
            theirs.append(errors.writer)
            ends.outputs.append((errors.reader, .stderr))
            var source: Int32 = -1
            if program.hasInput {
                let input = try Spawner.pipe()
                theirs.append(input.reader)
                (source, ends.input) = (input.reader, input.writer)
            }
            // The program's user opens them again as `/dev/stdout` and the like.
            for pipe in theirs { fchmod(pipe, 0o666) }
            ends.witness = try spawn(
                arguments + ["\(paths.id)"], source, output.writer, errors.writer)
            return ends
        } catch {
            for end in ends.outputs { Glibc.close(end.descriptor) }
            if ends.input >= 0 { Glibc.close(ends.input) }
            throw error
        }
    }

    private func spawnWithTerminal(_ arguments: [String]) throws(RunnerError) -> SessionPump.Ends {
        // runc hands a terminal over only when it does not wait for the program's end.
        guard !oci.configuration.isRunc else {
            throw RunnerError(
                "exec with a terminal is not supported on this task's node, which uses runc; omit "
                    + "-t, or start its daemon with crun (--runtime)")
        }
        let listener = magpie_listen(file("sock"))
        guard listener >= 0 else { throw Files.failure("listen on", file("sock")) }
        defer { Glibc.close(listener) }
        let errors = Glibc.open(file("err"), O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard errors >= 0 else { throw Files.failure("write", file("err")) }
        defer { Glibc.close(errors) }
        var ends = SessionPump.Ends()
        ends.witness = try spawn(arguments, -1, errors, errors)
        let limit = Int32(ExecSession.startTimeMax / .milliseconds(1))
        let terminal = magpie_receive_descriptor(listener, ends.witness, limit)
        // Without one, the runtime is about to end and to say why.
        guard terminal >= 0 else { return ends }
        ends.outputs = [(terminal, .stdout)]
        ends.inputKind = .terminal
        if program.hasInput { ends.input = terminal }
        self.terminal = terminal
        return ends
    }

    /// The pump's; good for as long as the program runs.
    private var terminal: Int32 = -1

    private func spawn(
        _ arguments: [String], _ input: Int32, _ output: Int32, _ errors: Int32
    ) throws(RunnerError) -> Int32 {
        let process = try Spawner.spawn(
            oci.configuration.launcher,
            oci.priorityOptions + ["--here", oci.configuration.runtime] + arguments,
            input: input, output: output, errors: errors, environment: oci.environment)
        runtime = process
        let witness = magpie_pidfd_open(process)
        guard witness >= 0 else {
            Glibc.kill(process, SIGKILL)
            throw Files.failure("watch", oci.configuration.runtime)
        }
        return witness
    }

    // MARK: End

    func ended() -> ExecSessionEnd {
        guard let runtime else { return .exited(255) }
        let code = Spawner.wait(for: runtime)
        self.runtime = nil
        endProcesses()
        if !Files.exists(file("pid")), code != 0 {
            let message = Files.text(file("log")) ?? "it exited with code \(code)"
            return .failed(ContainerRuntime.failure(message, "start the program in"))
        }
        return .exited(code)
    }

    func close() {
        if let runtime {
            // Who kills the runtime too early does not learn what it was about to start.
            let limit = ContinuousClock.now + ExecSession.startTimeMax
            while !Files.exists(file("pid")), ExecSession.isRunning(runtime), limit > .now {
                usleep(2_000)
            }
            endProcesses()
            Glibc.kill(runtime, SIGKILL)
            _ = Spawner.wait(for: runtime)
            self.runtime = nil
            endProcesses()
        }
        for ending in ["json", "pid", "log", "sock", "err"] { Files.remove(file(ending)) }
        // What runc leaves when it is killed while it writes the process ID.
        Files.remove("\(oci.configuration.runDirectory)/calls/.\(number).pid")
    }

    func resize(_ size: TerminalSize) {
        guard terminal >= 0, runtime != nil else { return }
        _ = magpie_set_terminal_size(terminal, size.rows, size.columns)
    }

    private static func isRunning(_ process: pid_t) -> Bool {
        var information = siginfo_t()
        return waitid(P_PID, id_t(process), &information, WEXITED | WNOHANG | WNOWAIT) == 0
            && information.si_signo == 0
    }

    /// Ends the program and what it has started.
    private func endProcesses() {
        let leader = Files.number(file("pid")) as pid_t?
        if session == nil, let leader, paths.sandbox?.contains(leader) == true {
            session = ContainerProcess(leader)?.session
        }
        let mark = "\(ExecSession.mark)=\(number)"
        oci.processes.end(of: paths) { [session] process in
            process.id == leader || process.session == session || process.hasSetting(mark)
        }
    }
}
