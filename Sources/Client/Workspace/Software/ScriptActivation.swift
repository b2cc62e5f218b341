import Console
import ControlAPI

/// What a script needs to run `conda activate NAME` in a task: that environment, and conda itself.
struct ScriptActivation {
    /// The environments that the script names, followed by conda's installation.
    private(set) var environments: [PythonEnvironment] = []
    /// The path of the micromamba executable, which needs no other files.
    private(set) var program: String?
    /// The variables that locate conda or micromamba.
    private(set) var variables: [String: String] = [:]

    /// Finds the environments that the command activates; `nil` if this machine has none of them.
    init?(in command: LocalCommand, from folder: String, variables shell: [String: String]) {
        let (words, home) = (command.activationWords, shell["HOME"] ?? "")
        guard command.deadActivation != nil, !words.contains("poetry"), !words.contains("pixi")
        else { return nil }
        let searchPath = shell["PATH"]?.fields(separatedBy: ":") ?? []
        func find(_ word: String) -> String? {
            LocalCommand.find(word, in: folder, searchPath: searchPath)
        }
        if let word = words.first(where: { LocalPath($0).name == "micromamba" }) {
            program = find(word) ?? shell["MAMBA_EXE"]
        }
        let inside =
            words.filter(\.isAbsolutePath) + [shell["CONDA_EXE"], find("conda")].compactMap { $0 }
        let root = inside.flatMap {
            LocalPath(LocalPath($0).destination).ancestry.prefix(4)
        }
        .compactMap(PythonEnvironment.init(at:)).first { $0.isCondaRoot && program == nil }
        let stores =
            [root?.path, shell["MAMBA_ROOT_PREFIX"]].compactMap { $0 }
            + [".conda", "micromamba", ".local/share/mamba"].map { "\(home)/\($0)" }
        func environment(_ word: String) -> PythonEnvironment? {
            let path =
                word.hasPrefix("~/") ? home + word.dropFirst() : LocalPath(word, in: folder).path
            return (word.contains("/") ? [path] : stores.map { "\($0)/envs/\(word)" })
                .compactMap(PythonEnvironment.init(at:)).first { $0.kind == .conda }
        }
        // If no activation command has a literal environment name, the name may be in a shell
        // variable. So try the script's other words, and the values of the variables.
        let named =
            words.compactMap(environment).nonEmpty
            ?? (command.seen.sorted() + words.compactMap { shell[$0] }).compactMap(environment)
        guard root != nil || program != nil && !named.isEmpty else { return nil }
        environments = named + [root].compactMap { $0 }
        variables["CONDA_EXE"] = root.map { "\($0.realPath)/bin/conda" }
        variables["CONDA_ENVS_PATH"] =
            named.map { LocalPath($0.realPath).parent.path }.distinct.joined(separator: ":")
            .nonEmpty
        guard let program else { return }
        variables["MAMBA_EXE"] = program
        variables["MAMBA_ROOT_PREFIX"] = stores.first(where: named[0].path.lies)
    }
}
