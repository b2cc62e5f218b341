import CShims
import Glibc
import Model

/// A process that a job's supervisor or one of its steps is about to start.
struct JobProcess {
    /// The program could not be executed; as in Slurm, the error's number is the exit code.
    struct NotStarted: Error, CustomStringConvertible {
        let program: String
        let code: Int32

        var description: String { "execve(): \(program): \(String(cString: strerror(code)))" }
    }

    var command: [[UInt8]]
    var variables = Variables.own
    var input = Descriptor.input
    var output = Descriptor.output
    var errors = Descriptor.errors
    /// Becomes its descriptor `extraNumber`.
    var extra: Descriptor?
    var group = magpie_own_group
    var limits = SoftLimits("")

    static let extraNumber: Int32 = 3

    /// As in Slurm, a program that is not on `PATH` may be in the current folder.
    func start() throws(NotStarted) -> pid_t {
        var variables = variables
        variables["SLURM_TASK_PID"] = nil
        let (words, settings) = (Self.strings(command), Self.strings(variables.settings))
        defer { for string in words + settings { free(string) } }
        let streams = [input.number, output.number, errors.number, extra?.number ?? -1]
        let (resources, values) = (
            limits.values.keys.map { Int32($0.rawValue) }, Array(limits.values.values)
        )
        let id = magpie_start_job_process(
            words, settings, streams, group, resources, values, values.count)
        let code = errno
        guard id < 0 else { return id }
        if code == ENOENT || code == EACCES, !command[0].contains(UInt8(ascii: "/")) {
            var local = self
            local.command[0] = Array("./".utf8) + command[0]
            if let id = try? local.start() { return id }
        }
        throw NotStarted(program: String(decoding: command[0], as: UTF8.self), code: code)
    }

    /// Runs it in place of this process, with this one's streams; its program must be a path.
    func replaceOwn() throws(NotStarted) -> Never {
        let (words, settings) = (Self.strings(command), Self.strings(variables.settings))
        let program = String(decoding: command[0], as: UTF8.self)
        var none = sigset_t()
        pthread_sigmask(SIG_SETMASK, &none, nil)
        signal(SIGPIPE, SIG_DFL)
        limits.apply()
        execve(program, words, settings)
        throw NotStarted(program: program, code: errno)
    }

    private static func strings(_ all: [[UInt8]]) -> [UnsafeMutablePointer<CChar>?] {
        all.map { bytes in
            (bytes + [0]).withUnsafeBytes {
                $0.bindMemory(to: CChar.self).baseAddress.flatMap { strdup($0) }
            }
        } + [nil]
    }
}

extension JobProcess {
    init(_ words: [String]) { self.init(command: words.map { Array($0.utf8) }) }
}

/// How a process has ended, as `waitpid` tells it.
struct ProcessEnd: Equatable, Sendable, CustomStringConvertible {
    let status: Int32

    init(status: Int32) { self.status = status }
    init(code: Int32) { status = code << 8 }

    /// Waits for a child.
    init(of child: pid_t) {
        var status: Int32 = 0
        while waitpid(child, &status, 0) < 0, errno == EINTR {}
        self.status = status
    }

    /// The children that have ended since the last call.
    static func reap() -> [pid_t: ProcessEnd] {
        var (ends, status) = ([pid_t: ProcessEnd](), Int32(0))
        while case let child = waitpid(-1, &status, WNOHANG | WUNTRACED), child > 0 {
            if status & 0xFF != 0x7F {
                ends[child] = ProcessEnd(status: status)
            } else if status >> 8 == SIGTSTP {
                // Ctrl-Z, with no shell that could continue it.
                kill(-child, SIGCONT)
            }
        }
        return ends
    }

    private var signal: Int32 { status & 0x7F }
    /// As a shell gives it.
    var code: Int32 { signal == 0 ? status >> 8 & 0xFF : 128 + signal }
    var description: String {
        signal == 0 ? "Exited with exit code \(code)" : String(cString: strsignal(signal))
    }
}
