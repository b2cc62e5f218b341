import Console
import ControlAPI
import Glibc
import OperatingSystem

/// What the client knows about where common tools keep things.
enum KnownTools {
    /// A tool's cache of downloaded models; a run uploads those that its command or code mentions.
    struct ModelStore {
        /// The cache's default path below `~/.cache`, where the task finds the models.
        let usual: String
        /// The variables that override the cache's location, in order of precedence, each with a
        /// subpath to append to its value.
        let variables: KeyValuePairs<String, String>
        /// Returns the names by which code refers to a cache entry; empty if the entry is not a
        /// model, such as an access token.
        let names: @Sendable (String) -> [String]
    }

    /// A shim, such as rustup, that starts the real program from its own toolchain folders.
    struct Launcher {
        /// The launcher's file name, after resolving symlinks.
        let program: String
        /// The tool's folders, each with the environment variable that sets its path, its default
        /// path in the user's home, and the entries to upload.
        ///
        /// Credentials, such as `credentials.toml`, are not uploaded.
        let folders: [(variable: String, usual: String, entries: [String])]
    }

    static let modelStores = [
        // Hugging Face caches models as `models--ORG--NAME`. Match NAME alone too, since libraries
        // add a default ORG.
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
        // PyTorch Hub's cached models have names like `resnet18-f37072fd.pth`.
        ModelStore(
            usual: "torch/hub/checkpoints",
            variables: ["TORCH_HOME": "hub/checkpoints", "XDG_CACHE_HOME": "torch/hub/checkpoints"]
        ) { entry in
            [entry, String(entry.prefix { $0 != "-" && $0 != "." })]
        },
        // PyTorch Hub's cached repositories are named `OWNER_REPOSITORY_BRANCH`.
        ModelStore(
            usual: "torch/hub", variables: ["TORCH_HOME": "hub", "XDG_CACHE_HOME": "torch/hub"]
        ) { entry in
            let fields = entry.split(separator: "_")
            return fields.count < 3
                ? [] : ["\(fields[0])/\(fields.dropFirst().dropLast().joined(separator: "_"))"]
        },
    ]

    /// The known launchers; pyenv, nvm and pixi are not listed, since separate code handles them.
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

    /// For each Python package, the folder in the user's home where it stages files; the package's
    /// outputs refer to those files.
    static let stagingFolders = ["wandb": ".local/share/wandb/artifacts/staging"]

    /// The per-run output folders that tools name with a counter or a timestamp.
    ///
    /// Each has a pattern for the end of the folder's path, and optionally a file it must contain.
    static let runFolders: [(pattern: String, marker: String?)] = [
        (#"version_\d+"#, nil),  // Lightning
        (#"(outputs|multirun)/\d{4}-\d\d-\d\d/\d\d-\d\d-\d\d"#, nil),  // Hydra
        (#"runs/[a-z]+/(train|val|predict|exp)-?\d*"#, nil),  // YOLO
        (#"\d+"#, "run.json"),  // Sacred
    ]

    /// The known launcher that `program` is a symlink to or a copy of, if any.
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
