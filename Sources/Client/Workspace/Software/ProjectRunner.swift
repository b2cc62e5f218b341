import Console
import ControlAPI
import Foundation
import OperatingSystem

/// A command such as `poetry run python train.py`, in which a tool (`poetry run`) only activates an
/// environment for the rest.
///
/// The tool would not find the environment on a node, so the client does the activation locally.
struct ProjectRunner {
    /// The command without a prefix such as `poetry run`.
    let command: [String]
    /// The shell's variables after a tool such as Poetry or conda has activated the environment.
    let variables: [String: String]
    /// The `KEY=VALUE` variables that a tool such as Poetry added or changed, except `ownNames`.
    let settings: [String]
    /// The tool and its environment, if the command is one of pixi's tasks, which only pixi can run.
    private(set) var task: (tool: String, environment: String)?

    /// The tools that have a `run` subcommand.
    static let tools: Set = ["poetry", "pixi", "conda", "mamba", "micromamba"]
    private static let optionsWithValue: Set = [
        "-n", "--name", "-p", "--prefix", "-r", "--root-prefix", "-e", "--environment", "-m",
        "--manifest-path",
    ]
    private static let ownNames: Set = [
        "PATH", "PWD", "OLDPWD", "SHLVL", "_", "PS1", "VIRTUAL_ENV", "CONDA_PREFIX",
    ]

    /// Activates the environment of a command like `poetry run …` by running that tool.
    ///
    /// The result is `nil` if the command uses no such tool, or the tool is not installed here.
    ///
    /// - Throws: `ClientFailure` if the tool fails, or the remaining words name no program.
    init?(
        _ words: [String], in folder: String, variables shell: [String: String],
        runsTasks: Bool = false
    ) throws {
        func find(_ word: String, _ variables: [String: String]) -> String? {
            LocalCommand.find(
                word, in: folder, searchPath: variables["PATH"]?.fields(separatedBy: ":") ?? [])
        }
        guard words.count > 2, Self.tools.contains(LocalPath(words[0]).name ?? ""),
            words[1] == "run", let tool = find(words[0], shell)
        else { return nil }
        var start = 2
        while start < words.count, words[start].hasPrefix("-") {
            start += Self.optionsWithValue.contains(words[start]) ? 2 : 1
        }
        guard start < words.count else { return nil }
        let prefix = words[..<start].map(Shell.quoted).joined(separator: " ")
        var options = Array(words[2..<start])
        let owners =
            runsTasks ? Self.environments(withTask: words[start], of: tool, options, shell) : []
        // pixi runs a task in the only environment that has it.
        if owners.count == 1,
            !options.contains(where: { $0.hasPrefix("-e") || $0.hasPrefix("--environment") })
        {
            options += ["--environment", owners[0]]
        }
        let run = try? ProgramResult(
            running: [tool, "run"] + options + ["/usr/bin/env", "-0"], environment: shell)
        guard let run, run.code == 0 else {
            throw ClientFailure(
                run: "\(prefix) fails on this machine: \(run?.errors.last ?? "no message"); to "
                    + "leave it to the node, add --without-env")
        }
        let pairs = run.output.split(separator: 0)
            .compactMap { String(validating: $0, as: UTF8.self)?.keyAndValue }
        variables = Dictionary(pairs.map { ($0.key, $0.value) }) { $1 }
        if !owners.isEmpty, let environment = variables["CONDA_PREFIX"] {
            (command, task) = (["pixi"] + words.dropFirst(), (tool, environment))
            // Keep pixi from installing: it already did so here, and the node may have no network.
            settings = ["PIXI_FROZEN=true", "PIXI_NO_INSTALL=true"]
            return
        }
        command = Array(words[start...])
        guard find(command[0], variables) != nil else {
            throw ClientFailure(
                run: "\(Shell.quoted(command[0])) is no program in the environment of "
                    + "\(prefix); if it is one of the project's tasks, give that task's command")
        }
        settings = variables.filter { shell[$0.key] != $0.value && !Self.ownNames.contains($0.key) }
            .map { "\($0.key)=\($0.value)" }.sorted()
    }

    /// The names of pixi's environments that have a task.
    private static func environments(
        withTask name: String, of tool: String, _ options: [String], _ shell: [String: String]
    ) -> [String] {
        struct Environment: Decodable {
            let name: String
            let tasks: [String]
        }
        struct Info: Decodable { let environmentsInfo: [Environment] }
        let manifest = options.drop { !$0.hasPrefix("--manifest-path") && $0 != "-m" }
        let words =
            [tool, "info", "--json"]
            + manifest.prefix(manifest.first?.contains("=") == true ? 1 : 2)
        guard LocalPath(tool).name == "pixi",
            let run = try? ProgramResult(running: words, environment: shell)
        else { return [] }
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let all = try? decoder.decode(Info.self, from: Data(run.output)).environmentsInfo
        return (all ?? []).filter { $0.tasks.contains(name) }.map(\.name)
    }
}
