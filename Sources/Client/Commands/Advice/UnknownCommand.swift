import ArgumentParser
import Submission

/// Suggests a replacement for an unknown command.
enum UnknownCommand {
    /// Maps Magpie's commands to their equivalents in docker, Slurm, Ray and kubectl.
    private static let spellings: KeyValuePairs<String, [String]> = [
        "run": ["srun"], "run -d": ["submit", "create"], "slurm sbatch": ["sbatch"],
        "list": ["squeue", "queue", "jobs", "tasks"],
        "cancel": ["stop", "scancel", "rm", "delete"],
        "status": ["inspect", "describe", "show"], "logs -f": ["attach", "sattach", "tail"],
        "nodes": ["sinfo"], "usage": ["sacct"], "stats": ["sstat"],
        "retry": ["restart", "requeue"], "image ls": ["images"], "image pull": ["pull"],
        "cp": ["copy", "download"], "schedule": ["cron", "crontab"],
        "schedule add": ["schedule create"],
        "schedule rm": ["schedule delete"], "--version": ["version"],
    ]

    /// The commands of `daemon` that people look for in the client.
    private static let daemonCommands = ["start", "join", "leave", "token", "api-token", "doctor"]

    /// The advice for a command line that could not be parsed; `nil` if there is none.
    static func advice(for words: [String], of root: any ParsableCommand.Type) -> String? {
        var (command, path) = (root, [String]())
        for word in words.prefix(while: { !$0.hasPrefix("-") }) {
            let commands = command.configuration.subcommands
            let next = commands.first {
                $0._commandName == word || $0.configuration.aliases.contains(word)
            }
            if let next {
                (command, path) = (next, path + [word])
                continue
            }
            guard !commands.isEmpty, word != "help" else { return nil }
            let typed = (path + [word]).joined(separator: " ")
            if daemonCommands.contains(typed) {
                return "no such command: \(typed); did you mean: daemon \(typed)"
            }
            let meant =
                spellings.first { $0.value.contains(typed) }?.key
                ?? NearMiss.of(word, among: commands.map { $0._commandName })
                .map { (path + [$0]).joined(separator: " ") }
            let help = (["see: client"] + path + ["--help"]).joined(separator: " ")
            return
                "no such command: \(typed); \(meant.map { "did you mean: client \($0)" } ?? help)"
        }
        return nil
    }
}
