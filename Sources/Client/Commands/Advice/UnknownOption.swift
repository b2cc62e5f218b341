import ArgumentParser
import Console
import Foundation
import Submission

/// An unknown option, with advice on what the user probably meant.
///
/// ArgumentParser gives no advice in commands like `run`: it takes the option for the program.
struct UnknownOption {
    /// The option as it was typed, without its value.
    private let flag: String
    /// The value attached to the option or, if there is none, the next argument.
    ///
    /// That argument may really be the program to run.
    private let value: String?
    /// The command's long options, without dashes.
    private let known: [String]

    /// Maps Magpie's options to their equivalents in Slurm, docker and Ray.
    private static let spellings: KeyValuePairs<String, [String]> = [
        "memory": ["--mem", "-m", "--mem-per-cpu", "--mem-per-gpu", "--memory-reservation"],
        "cpus": ["--cpus-per-task", "-c", "--cores", "--num-cpus", "--cpu-shares", "--mincpus"],
        "timeout": ["--time", "--time-limit", "--walltime"],
        "gpus": ["-G", "--gpus-per-node", "--gpus-per-task", "--num-gpus"],
        "gpu-memory": ["--gpu-mem", "--gpumem", "--vram"],
        "arch": ["--platform", "--architecture"],
        "resource": ["--gres", "--resources", "--licenses", "-L"],
        "name": ["--job-name", "-J"],
        "workdir": ["--chdir", "-D", "--cwd"],
        "here": ["--working-dir"],
        "nodes": ["--nnodes", "--num-nodes"],
        "array": ["-a"],
        "after": ["--dependency", "--depends-on"],
        "at": ["--begin", "-b"],
        "env": ["--export"],
        "constraint": ["-C", "--partition", "--nodelist"],
        "priority": ["--nice", "--qos"],
        "restart": ["--requeue", "--no-requeue"],
        "max-attempts": ["--retries", "--max-retries"],
        "image": ["--container-image"],
        "volume": ["--mount", "--bind", "--container-mounts"],
        "network": ["--net"],
        "pids": ["--pids-limit"],
        "grace": ["--stop-timeout"],
        "label": ["--comment", "--account", "-A"],
        "stdin": ["--interactive"],
        "tty": ["--pty"],
        "detach": ["--no-wait", "--parsable"],
        "tz": ["--timezone", "--time-zone"],
        "cron": ["--schedule"],
    ]

    /// Advice for other tools' options that have no equivalent in Magpie.
    private static let remedies: KeyValuePairs<String, [String]> = [
        "omit it: a container is always removed when its task ends": ["--rm"],
        "give the command after the options, as in: sh -c 'COMMAND'": ["--wrap"],
        "a task's output is kept; read it with: client logs ID": ["--output", "-o", "--error"],
        "use --cpus for more cores, --nodes for more nodes, or --array for more tasks":
            ["--ntasks", "-n", "--ntasks-per-node"],
        "name each port with --publish [LOCAL:]PORT, or use: client forward": ["-P", "--expose"],
        "add single capabilities with --cap-add": ["--privileged"],
        "ask for devices with --gpus or --resource": ["--device"],
    ]

    /// Creates the error from a command line's words, starting at the unknown option.
    init(_ words: [String], of command: any ParsableCommand.Type) {
        let word = words.first ?? ""
        let parts = word.split(separator: "=", maxSplits: 1).map(String.init)
        // A short option may carry its value, as in -c4.
        if !word.hasPrefix("--"), word.dropFirst(2).first?.isNumber == true {
            (flag, value) = (String(word.prefix(2)), String(word.dropFirst(2)))
        } else {
            (flag, value) = (
                parts.first ?? word, parts.dropFirst().first ?? words.dropFirst().first
            )
        }
        known = UnknownOption.names(of: command, kind: "long")
    }

    /// The error, with the advice if there is any.
    var message: String { "unknown option \(flag)" + (advice.map { "; \($0)" } ?? "") }

    /// What the user should probably write.
    var advice: String? {
        if let own = Self.spellings.first(where: { $0.value.contains(flag) })?.key,
            known.contains(own)
        {
            return "use \(replacement(by: own))"
        }
        // `remedies` apply only to commands that submit a task, which are recognized by their
        // `--cpus` option.
        if known.contains("cpus"),
            let remedy = Self.remedies.first(where: { $0.value.contains(flag) })
        {
            return remedy.key
        }
        let name = String(flag.drop { $0 == "-" }).replacing("_", with: "-")
        return NearMiss.of(name, among: known).map { "did you mean --\($0)?" }
    }

    /// Our equivalent option, with the value converted to our syntax.
    private func replacement(by own: String) -> String {
        let value = value ?? ""
        let isBare = UInt64(value) != nil
        let fields = value.split(separator: ":")
        switch (flag, own) {
        case ("--mem-per-cpu", _), ("--mem-per-gpu", _):
            return "--memory, with the size for the whole task, such as 4G"
        case ("--mem", _) where isBare: return "--memory \(value)M (a bare number counts bytes)"
        case ("--time", _) where isBare: return "--timeout \(value)m (a bare number counts seconds)"
        case (_, "memory"), (_, "timeout"), (_, "cpus"), (_, "gpus"):
            return "--\(own)" + (value.first?.isNumber == true ? " \(Shell.quoted(value))" : "")
        case ("--gres", _) where fields.first == "gpu":
            return "--gpus \(fields.last.flatMap { UInt32($0) } ?? 1)"
        case ("--gres", _) where ["shard", "mps"].contains(fields.first):
            return "--gpu-memory, with a size such as 10G"
        case (_, "resource"): return "--resource NAME=COUNT"
        case (_, "after"): return "--after, --after-any or --after-failure, with the tasks' IDs"
        case (_, "constraint"): return "--constraint KEY=VALUE, with a label of the nodes"
        case (_, "label"): return "--label KEY=VALUE"
        case (_, "volume"): return "--volume SOURCE:TARGET"
        case (_, "priority"): return "--priority, where a higher number starts first"
        default: return "--\(own)"
        }
    }

    /// Whether a word is one of a command's long options, or a group of its short ones.
    static func isOption(_ word: String, of command: any ParsableCommand.Type) -> Bool {
        let name = String(word.drop { $0 == "-" }.prefix { $0 != "=" })
        if word.hasPrefix("--") { return names(of: command, kind: "long").contains(name) }
        return !name.isEmpty && name.allSatisfy(names(of: command, kind: "short").joined().contains)
    }

    private static func names(of command: any ParsableCommand.Type, kind: String) -> [String] {
        struct Name: Decodable { let kind, name: String }
        struct Parameter: Decodable { let names: [Name]? }
        struct Command: Decodable { let arguments: [Parameter] }
        struct Tool: Decodable { let command: Command }
        let tool = try? JSONDecoder().decode(Tool.self, from: Data(command._dumpHelp().utf8))
        let names = tool?.command.arguments.flatMap { $0.names ?? [] } ?? []
        return names.filter { $0.kind == kind }.map(\.name)
    }
}
