import Console
import ControlAPI
import Glibc
import OperatingSystem

/// What the client knows about where common tools keep things.
enum KnownTools {
    /// A folder of downloaded models, whose entries a run sends by name.
    struct ModelStore {
        /// Its usual path below `~/.cache`, where the task finds the entries.
        let usual: String
        /// The variables that move it, the strongest first, each with the rest of the path.
        let variables: KeyValuePairs<String, String>
        /// The names by which code asks for an entry; none for what is no model, such as a token.
        let names: @Sendable (String) -> [String]
    }

    /// A program that only starts the real one, from folders of its own.
    struct Launcher {
        /// The file name of its real path.
        let program: String
        /// Each folder's variable that moves it, its usual name in the home, and the entries to send.
        ///
        /// Logins stay, such as `credentials.toml`.
        let folders: [(variable: String, usual: String, entries: [String])]
    }

    static let modelStores = [
        // `models--ORG--NAME`; libraries add a usual organisation to a bare name.
        ModelStore(
            usual: "huggingface/hub",
            variables: [
                "HF_HUB_CACHE": "", "HUGGINGFACE_HUB_CACHE": "", "HF_HOME": "hub",
                "XDG_CACHE_HOME": "huggingface/hub",
            ]
        ) { entry in
            let fields = entry.split(separator: "--").map(String.init)
            guard ["models", "datasets"].contains(fields.first), fields.count > 1 else { return [] }
            return [fields.dropFirst().joined(separator: "/"), fields[fields.count - 1]]
        },
        // `resnet18-f37072fd.pth`
        ModelStore(
            usual: "torch/hub/checkpoints",
            variables: ["TORCH_HOME": "hub/checkpoints", "XDG_CACHE_HOME": "torch/hub/checkpoints"]
        ) { entry in
            [entry, String(entry.prefix { $0 != "-" && $0 != "." })]
        },
        // `OWNER_REPOSITORY_BRANCH`
        ModelStore(
            usual: "torch/hub", variables: ["TORCH_HOME": "hub", "XDG_CACHE_HOME": "torch/hub"]
        ) { entry in
            let fields = entry.split(separator: "_")
            return fields.count < 3
                ? [] : ["\(fields[0])/\(fields.dropFirst().dropLast().joined(separator: "_"))"]
        },
    ]

    /// The launchers that need a table; pyenv's and nvm's programs, and pixi's tasks, have rules of their own.
    static let launchers = [
        Launcher(
            program: "rustup",
            folders: [
                ("RUSTUP_HOME", ".rustup", ["settings.toml", "toolchains"]),
                ("CARGO_HOME", ".cargo", ["bin", "config.toml", "git", "registry"]),
            ]),
        Launcher(
            program: "julialauncher",
            folders: [
                ("JULIAUP_HOME", ".juliaup", ["bin"]),
                (
                    "JULIA_DEPOT_PATH", ".julia",
                    ["artifacts", "compiled", "environments", "juliaup", "packages"]
                ),
            ]),
    ]

    /// By Python package, the folder in the home where it stages results that its run folder refers to.
    static let stagingFolders = ["wandb": ".local/share/wandb/artifacts/staging"]

    /// The folders in which tools keep one run, and which they name by counting or by the time.
    ///
    /// Each is a pattern for the end of the folder's path, and a file that must be in it, if any.
    static let runFolders: [(pattern: String, marker: String?)] = [
        (#"version_\d+"#, nil),  // Lightning
        (#"(outputs|multirun)/\d{4}-\d\d-\d\d/\d\d-\d\d-\d\d"#, nil),  // Hydra
        (#"runs/[a-z]+/(train|val|predict|exp)-?\d*"#, nil),  // YOLO
        (#"\d+"#, "run.json"),  // Sacred
    ]

    /// The launcher behind a program, which may be a link to it or a copy of it.
    static func launcher(behind program: String) -> Launcher? {
        let path = LocalPath(program)
        return launchers.first { launcher in
            path.resolved.map { LocalPath($0).name } == launcher.program
                || Files.target(program).map {
                    $0.st_size == Files.target("\(path.parent.path)/\(launcher.program)")?.st_size
                } == true
        }
    }
}
