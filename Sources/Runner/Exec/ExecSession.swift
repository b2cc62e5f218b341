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
    private var runtime: Child?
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
        var arguments = oci.priorityOptions + ["--here", oci.configuration.runtime] + oci.options
        arguments += [
            "--log", file("log"), "exec", "--process", file("json"), "--pid-file", file("pid"),
        ]
        if program.terminal != nil { arguments += ["--console-socket", file("sock")] }
        arguments.append("\(paths.id)")
        var invocation = Invocation(
            helper: oci.configuration.launcher, arguments, environment: oci.environment)
        guard program.terminal == nil else { return try startWithTerminal(&invocation) }
        var ends = SessionPump.Ends()
        ends.outputs = [
            (try invocation.pipe(\.output), .stdout), (try invocation.pipe(\.errors), .stderr),
        ]
        if program.hasInput { ends.input = try invocation.pipe(\.input) }
        // Let the program's user reopen the pipes as `/dev/stdout` and the like.
        for case let pipe? in [invocation.input, invocation.output, invocation.errors] {
            fchmod(pipe.number, 0o666)
        }
        ends.witness = try start(invocation)
        return ends
    }

    private func startWithTerminal(_ invocation: inout Invocation) throws(RunnerError)
        -> SessionPump.Ends
    {
        // Refuse runc: it provides a terminal only in detached mode, which loses the exit code.
        guard !oci.configuration.isRunc else {
            throw RunnerError(
                "exec with a terminal is not supported on this task's node, which uses runc; omit "
                    + "-t, or start its daemon with crun (--runtime) "
                    + OptionChange("runtime", to: "").hint)
        }
        let listener = Descriptor(magpie_listen(file("sock")))
        guard let listener else { throw Files.failure("listen on", file("sock")) }
        invocation.errors = try Files.open(file("err"), O_WRONLY | O_CREAT, to: "write")
        invocation.output = invocation.errors
        let witness = try start(invocation)
        var ends = SessionPump.Ends(witness: witness)
        let limit = Int32(ExecSession.startTimeMax / .milliseconds(1))
        let terminal = Descriptor(magpie_receive_descriptor(listener.number, witness.number, limit))
        // If the runtime sent no terminal descriptor, it is about to exit with an error.
        guard let terminal else { return ends }
        ends.outputs = [(terminal, .stdout)]
        ends.inputKind = .terminal
        if program.hasInput { ends.input = terminal }
        self.terminal = terminal
        return ends
    }

    /// The terminal, owned by the `SessionPump`; valid while the program runs.
    private weak var terminal: Descriptor?

    /// Starts the runtime, and returns a pidfd that signals its exit.
    private func start(_ invocation: Invocation) throws(RunnerError) -> Descriptor {
        let child = try invocation.start()
        runtime = child
        guard let witness = Descriptor(process: child.id) else {
            Glibc.kill(child.id, SIGKILL)
            throw Files.failure("watch", oci.configuration.runtime)
        }
        return witness
    }

    // MARK: End

    func ended() -> ExecSessionEnd {
        guard let runtime else { return .exited(255) }
        let code = runtime.wait().code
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
            // Wait for the PID file: killing the runtime earlier could orphan the program.
            let limit = ContinuousClock.now + ExecSession.startTimeMax
            while !Files.exists(file("pid")), !runtime.hasEnded(), limit > .now {
                usleep(2_000)
            }
            endProcesses()
            runtime.stop()
            self.runtime = nil
            endProcesses()
        }
        for ending in ["json", "pid", "log", "sock", "err"] { Files.remove(file(ending)) }
        // runc leaves this temporary file if it is killed while writing the PID.
        Files.remove("\(oci.configuration.runDirectory)/calls/.\(number).pid")
    }

    func resize(_ size: TerminalSize) {
        guard let terminal, runtime != nil else { return }
        _ = magpie_set_terminal_size(terminal.number, size.rows, size.columns)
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
