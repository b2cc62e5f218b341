import Model
import Glibc
package import OperatingSystem

/// A program that a job's supervisor or one of its steps is about to start, by Slurm's rules.
package struct JobProcess {
    /// The program could not be executed; as in Slurm, the error's number is the exit code.
    package struct NotStarted: Error, CustomStringConvertible {
        let program: String
        let code: Int32

        /// The error in Slurm's wording.
        package var description: String { "execve(): \(program): \(errorText(code))" }
    }

    var command: [[UInt8]]
    /// The program's whole environment.
    package var variables = Variables.own
    var input = Descriptor.input
    var output = Descriptor.output
    var errors = Descriptor.errors
    /// An additional descriptor that the program inherits as number `extraNumber`.
    var extra: Descriptor?
    /// The process group in which the program starts.
    package var group = Invocation.Group.own
    var limits = SoftLimits("")

    static let extraNumber: Int32 = 3

    /// Starts the program, searching `PATH` and then, as Slurm does, the current folder.
    package func start() throws(NotStarted) -> Child {
        var variables = variables
        variables["SLURM_TASK_PID"] = nil
        var program = Invocation(bytes: command)
        (program.environment, program.processIDVariable) = (variables.settings, "SLURM_TASK_PID")
        program.searchPath = variables.values["PATH"] ?? Invocation.defaultSearchPath
        (program.input, program.output, program.errors) = (input, output, errors)
        (program.extra, program.group, program.ignoredSignals) = (extra, group, .nothing)
        program.softLimits = limits.values.map { (Int32($0.key.rawValue), $0.value) }
        do {
            return try program.start()
        } catch {
            program.searchPath = Array(".".utf8)
            if [ENOENT, EACCES].contains(error.code), let child = try? program.start() {
                return child
            }
            throw NotStarted(program: program.name, code: error.code)
        }
    }

    /// Replaces the calling process with the program (`exec`), keeping the standard streams.
    ///
    /// The program must be given as a path.
    package func replaceOwn() throws(NotStarted) -> Never {
        var program = Invocation(bytes: command)
        program.environment = variables.settings
        var none = sigset_t()
        pthread_sigmask(SIG_SETMASK, &none, nil)
        signal(SIGPIPE, SIG_DFL)
        limits.apply()
        throw NotStarted(program: program.name, code: program.replaceCaller().code)
    }
}

extension JobProcess {
    /// Takes the program and its arguments as text.
    package init(_ words: [String]) { self.init(command: words.map { Array($0.utf8) }) }
}

extension ProcessEnd {
    /// The children that have ended since the last call.
    static func reap() -> [pid_t: ProcessEnd] {
        var (ends, status) = ([pid_t: ProcessEnd](), Int32(0))
        while case let child = waitpid(-1, &status, WNOHANG | WUNTRACED), child > 0 {
            if status & 0xFF != 0x7F {
                ends[child] = ProcessEnd(status: status)
            } else if status >> 8 == SIGTSTP {
                // Resume the child after Ctrl-Z, since there is no shell to do so.
                kill(-child, SIGCONT)
            }
        }
        return ends
    }

    /// The exit status in the wording of `srun`.
    var text: String {
        signal.map { String(cString: strsignal($0)) } ?? "Exited with exit code \(code)"
    }
}
