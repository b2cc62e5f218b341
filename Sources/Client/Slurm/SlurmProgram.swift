import APIClient
import Console
import Glibc
package import JobRuntime
import Model
import OperatingSystem

/// One of Slurm's commands, as the client provides it.
protocol SlurmProgram {
    static var options: [SlurmOption] { get }
    /// Whether option parsing stops at the first operand, which starts the job's command.
    static var takesCommand: Bool { get }
    /// Reads a command line.
    init(_ arguments: SlurmArguments) throws
    func run() async throws
}

extension SlurmProgram {
    static var takesCommand: Bool { false }
}

extension SlurmTool {
    /// The Slurm release whose formats and exit codes these tools follow.
    static let release = "22.05.8"

    private var program: any SlurmProgram.Type {
        switch self {
        case .sbatch: Sbatch.self
        case .srun: Srun.self
        case .salloc: Salloc.self
        case .squeue: Squeue.self
        case .sacct: Sacct.self
        case .scancel: Scancel.self
        case .sinfo: Sinfo.self
        case .scontrol: Scontrol.self
        case .sacctmgr, .sshare: AccountList.self
        }
    }

    /// The tool that a command line invokes, through a symlink or as `client slurm NAME`.
    package static func called(by line: [String]) -> (tool: SlurmTool, words: [String])? {
        if let tool = line.first.flatMap({ LocalPath($0).names.last }).flatMap(Self.init) {
            return (tool, Array(line.dropFirst()))
        }
        guard line.count > 2, line[1] == "slurm", let tool = Self(rawValue: line[2]) else {
            return nil
        }
        return (tool, Array(line.dropFirst(3)))
    }

    /// Writes to standard error, or to the terminal if that is a pipe, since workflow tools hide
    /// what they capture.
    static func tellUser(_ bytes: [UInt8]) {
        let isPiped = Descriptor.errors.rawStatus.map { $0.st_mode & S_IFMT } == S_IFIFO
        let terminal = isPiped ? Descriptor(path: "/dev/tty", O_WRONLY) : nil
        Output.write(bytes, to: terminal?.number ?? STDERR_FILENO)
        withExtendedLifetime(terminal) {}
    }

    /// Runs the tool, and returns its exit code.
    package func run(_ words: [String], check: () throws -> Void) async -> Int32 {
        do {
            // Skip the UTF-8 check for a step, whose command may contain any bytes.
            if self != .srun || JobSite.current == nil { try check() }
            try await reporting { try await perform(words) }
        } catch let ending as ClientExit { return ending.code } catch let failure as ClientFailure {
            Output.error("\(rawValue): error: \(failure.message)")
            let isUsage = failure.code == ClientFailure.slurmUsageCode
            return isUsage && program.takesCommand ? failure.code : 1
        } catch {
            Output.error("\(rawValue): error: \(error)")
            return 1
        }
        guard let failure = Output.failure, !failure.isClosedPipe else { return 0 }
        Output.error("\(rawValue): error: \(failure.message)")
        return 1
    }

    private func perform(_ words: [String]) async throws {
        let options = program.options + SlurmOption.list("help usage version,V")
        let arguments = try SlurmArguments(words, options, endAtOperand: program.takesCommand)
        if arguments.has("version") {
            Output.line("slurm \(Self.release) (Magpie \(SoftwareVersion.text))")
        } else if arguments.has("help") || arguments.has("usage") {
            help.forEach { Output.line($0) }
        } else {
            try await program.init(arguments).run()
        }
    }

    private var help: [String] {
        func lines(_ title: String, _ support: SlurmOption.Support...) -> [String] {
            let chosen = program.options.filter { support.contains($0.support) }
            return chosen.isEmpty ? [] : ["", title] + chosen.map { "  \($0.synopsis)" }
        }
        return ["\(rawValue) of Magpie; see \"Coming from Slurm\" in its manual."]
            + lines("Options that work as in Slurm:", .honoured, .honouredForJobs)
            + lines("Options that have no effect, and cause a warning:", .harmless)
    }
}

/// `sacctmgr list` and `sshare`: both print an empty list, which tells workflow tools that any
/// account is accepted.
struct AccountList: SlurmProgram {
    static let options = SlurmOption.list(
        "noheader,n associations,s parsable,p parsable2,P Users,U users,u= format,o=")

    init(_ arguments: SlurmArguments) throws {
        guard let verb = arguments.operands.first, !["list", "show"].contains(verb) else { return }
        throw ClientFailure("\(verb) is not supported: Magpie has no accounts; see: client limits")
    }

    func run() { Output.error("Magpie has no accounts; for use by submitter, see: client usage") }
}
