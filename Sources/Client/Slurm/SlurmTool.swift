import ArgumentParser
import ControlAPI
import Glibc
import Model

/// One of Slurm's commands, as the client provides it.
protocol SlurmProgram {
    /// Its options.
    static var options: [SlurmOption] { get }
    /// Whether its options end at the first other word, since that begins the job's own.
    static var takesCommand: Bool { get }
    /// Reads a command line.
    init(_ arguments: SlurmArguments) throws
    func run() async throws
}

extension SlurmProgram {
    static var takesCommand: Bool { false }
}

/// The names under which the client behaves as one of Slurm's commands.
///
/// They do not use the client's argument parser: scripts rely on the rules of `getopt_long`, and on
/// Slurm's exit codes.
enum SlurmTool: String, CaseIterable {
    case sbatch, srun, salloc, squeue, sacct, scancel, sinfo, scontrol, sacctmgr, sshare

    /// The release of Slurm whose formats and exit codes these follow.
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

    /// The tool that a whole command line calls, by a link of its name or as `client slurm NAME`.
    static func called(by line: [String]) -> (tool: SlurmTool, words: [String])? {
        if let tool = line.first.flatMap({ LocalPath($0).names.last }).flatMap(Self.init) {
            return (tool, Array(line.dropFirst()))
        }
        guard line.count > 2, line[1] == "slurm", let tool = Self(rawValue: line[2]) else {
            return nil
        }
        return (tool, Array(line.dropFirst(3)))
    }

    /// Runs `client -N NODE slurm TOOL …` anew with the node in `MAGPIE_NODE`, which the shell of `salloc`
    /// inherits.
    ///
    /// Behind the tool's name, `-N` is Slurm's own option.
    static func restartIfNodeIsGiven(_ words: [String]) throws {
        guard let place = words.prefix(4).firstIndex(where: { Self(rawValue: $0) != nil }),
            words[..<place].contains("slurm"), let client = LocalPath("/proc/self/exe").resolved,
            let node = try? CommonOptions.parse(words[..<place].filter { $0 != "slurm" }).node
        else { return }
        // An empty variable would mean the local daemon.
        _ = try Connection(node)
        var process = JobProcess([client, "slurm"] + words[place...])
        process.variables["MAGPIE_NODE"] = node
        try process.replaceOwn()
    }

    /// Runs the tool, and returns its exit code.
    func run(_ words: [String], check: () throws -> Void) async -> Int32 {
        do {
            // A step takes its command as bytes.
            if self != .srun || JobSite.current == nil { try check() }
            try await reporting { try await perform(words) }
        } catch let ending as ExitCode {
            return ending.rawValue
        } catch let failure as ClientFailure {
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

extension ClientFailure {
    /// The exit code of `sbatch` and `srun` for a wrong option; the other tools have 1.
    static let slurmUsageCode: Int32 = 255

    /// A mistake in the options of one of Slurm's commands.
    init(slurmUsage cause: String) { self.init(cause, code: Self.slurmUsageCode) }
}

/// `sacctmgr list` and `sshare`: an empty list, which tells workflow tools that any account will do.
struct AccountList: SlurmProgram {
    static let options = SlurmOption.list(
        "noheader,n associations,s parsable,p parsable2,P Users,U users,u= format,o=")

    init(_ arguments: SlurmArguments) throws {
        guard let verb = arguments.operands.first, !["list", "show"].contains(verb) else { return }
        throw ClientFailure("\(verb) is not supported: Magpie has no accounts; see: client limits")
    }

    func run() { Output.error("Magpie has no accounts; for use by submitter, see: client usage") }
}
