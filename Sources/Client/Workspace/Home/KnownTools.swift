import Console
import ControlAPI
import FileTrees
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
        /// Whether the entry at a path has all of its files.
        var isWhole: @Sendable (String) -> Bool = { _ in true }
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
        /// The entries to upload from the folder above the launcher's own `bin`.
        var installation: [String] = []
    }

    static let modelStores = [
        // Hugging Face caches models as `models--ORG--NAME`. Match NAME alone too, since libraries
        // add a default ORG.
        ModelStore(
            usual: "huggingface/hub",
            variables: [
                "HF_HUB_CACHE": "", "HUGGINGFACE_HUB_CACHE": "", "HF_HOME": "hub",
                "XDG_CACHE_HOME": "huggingface/hub",
            ], isWhole: hasWeights
        ) { entry in
            let fields = entry.split(separator: "--").map(String.init)
            guard ["models", "datasets"].contains(fields.first), fields.count > 1 else { return [] }
            return [fields.dropFirst().joined(separator: "/"), fields[fields.count - 1]]
        },
        // A prepared data set is `ORG___NAME`, or an old one's `NAME`; the others come from local files.
        ModelStore(
            usual: "huggingface/datasets",
            variables: [
                "HF_DATASETS_CACHE": "", "HF_HOME": "datasets",
                "XDG_CACHE_HOME": "huggingface/datasets",
            ]
        ) { entry in
            let isLocal = ["arrow", "csv", "downloads", "generator", "json", "parquet", "text"]
                .contains(entry)
            return isLocal || ["folder", ".lock"].contains(where: entry.hasSuffix)
                ? [] : [entry.replacing("___", with: "/")]
        },
        // `accelerate config` saves its answers in the cache.
        ModelStore(
            usual: "huggingface", variables: ["HF_HOME": "", "XDG_CACHE_HOME": "huggingface"]
        ) {
            $0 == "accelerate" ? ["accelerate", "accelerate launch", "accelerate-launch"] : []
        },
        // PyTorch Hub's cached models have names like `resnet18-f37072fd.pth` and `mnasnet1.0_top1_73.512-f206786ef8.pth`.
        ModelStore(
            usual: "torch/hub/checkpoints",
            variables: ["TORCH_HOME": "hub/checkpoints", "XDG_CACHE_HOME": "torch/hub/checkpoints"]
        ) { entry in
            let words = entry.prefix { $0 != "-" }.replacing(".pth", with: "").split(
                whereSeparator: "._".contains)
            let model = words.prefix { !weightWords.contains($0) }.joined(separator: "_")
            return [
                entry, String(entry.prefix { $0 != "-" && $0 != "." }),
                model.hasSuffix("_x1") ? "\(model)_0" : model,
            ]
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

    /// The words with which the names of PyTorch's weight files go on after the model's.
    private static let weightWords = Set(
        "1k 22k C coco fbgemm features google lc lukemelas pretrain qnnpack rwightman swag top1"
            .split(separator: " "))

    /// The programs that keep results in the home, each with the variable that moves those paths.
    ///
    /// The client asks about them even before they exist, since a lookup would come too late.
    static let homeWriters = [
        (
            name: "llm", variable: "LLM_USER_PATH",
            paths: ["logs.db", "embeddings.db"].map { ".config/io.datasette.llm/\($0)" }
        )
    ]

    /// For each Python package, a setting that takes a cache out of the lasting `~/.cache`.
    ///
    /// PyTorch rebuilds an extension only if its source is newer, and waits forever for a dead build's lock.
    static let privateCaches = ["torch": "TORCH_EXTENSIONS_DIR=/tmp/torch_extensions"]

    /// The folders of experiment trackers, each with the ignore rules that keep its earlier runs at home.
    static let trackers: [(folder: String, rules: [String])] =
        TreePath.trackerFolders.map { ($0, ["\($0)/"] + ($0 == "wandb" ? ["!/conf*/wandb/"] : [])) }

    /// What `wandb offline` writes; it goes although its folder stays.
    static let trackerSettings = "wandb/settings"

    /// The cache folders that go, since they decide what a run does, as for `pytest --lf`.
    static let sentCaches = [".pytest_cache"]

    /// The programs that read `compilerVariables`, or start one that does.
    static let compilers = Set(
        "c++ cc clang clang++ cmake g++ gcc gfortran make meson mpicc mpicxx mpif90 ninja nvcc pkg-config"
            .split(separator: " ").map(String.init))

    /// The variables that lead a compiler to headers and libraries, often in `~/.local`.
    static let compilerVariables: Set = [
        "CPATH", "C_INCLUDE_PATH", "CPLUS_INCLUDE_PATH", "LIBRARY_PATH", "PKG_CONFIG_PATH",
    ]

    /// The build tools that go by modification times.
    static let builds: Set = ["cargo", "cmake", "make", "meson", "ninja", "snakemake"]

    /// The files of those tools.
    private static let buildFiles = [
        "Makefile", "makefile", "GNUmakefile", "CMakeLists.txt", "meson.build", "Snakefile",
        "Cargo.toml",
    ]

    private static let sourceEndings = Set(
        "c cc cpp cu f90 go h hpp ipynb java jl js md py R rs sh smk toml yaml yml".split(
            separator: " "))

    /// The known launchers; pyenv, nvm and pixi are not listed, since separate code handles them.
    static let launchers = [
        Launcher(
            program: "rustup",
            folders: [
                ("RUSTUP_HOME", ".rustup", ["settings.toml", "toolchains"]),
                ("CARGO_HOME", ".cargo", ["bin", "config", "config.toml", "git", "registry"]),
            ]),
        Launcher(
            program: "julialauncher",
            folders: [
                ("JULIAUP_DEPOT_PATH", ".julia", ["juliaup"]),
                (
                    "JULIA_DEPOT_PATH", ".julia",
                    ["artifacts", "compiled", "dev", "environments", "packages", "registries"]
                ),
            ], installation: ["bin", "juliaupself.json"]),
    ]

    /// For each Python package, the folder in the user's home where it stages files; the package's
    /// outputs refer to those files.
    static let stagingFolders = ["wandb": ".local/share/wandb/artifacts/staging"]

    /// Whether a path leads through the folder of an experiment tracker.
    static func isTrackers(_ path: String) -> Bool {
        LocalPath(path).names.contains(where: trackers.map(\.folder).contains)
    }

    /// Whether a folder has a build that goes by modification times.
    static func hasBuild(in folder: String) -> Bool {
        buildFiles.contains { Files.exists("\(folder)/\($0)") }
    }

    /// Whether the build in a folder may make a file: it is no source, and a Makefile or Snakefile has its name
    /// or a pattern for its ending.
    static func mayBuild(_ name: String, in folder: String) -> Bool {
        let ending = name.drop { $0 != "." }.split(separator: ".").last ?? ""
        guard !buildFiles.contains(name), !sourceEndings.contains(ending) else { return false }
        let words =
            [name] + (ending.isEmpty ? [] : ["%", "*", ")", "}", "="].map { "\($0).\(ending)" })
        return buildFiles.filter { Files.exists("\(folder)/\($0)") }.contains {
            !$0.hasSuffix("akefile")
                || LocalPath("\(folder)/\($0)").lines.contains {
                    words.contains(where: $0.contains)
                }
        }
    }

    /// Whether a variable moves a model cache, whose entries go one by one.
    static func movesModels(_ variable: String) -> Bool {
        modelStores.contains { $0.variables.contains { $0.key == variable } }
    }

    /// Whether an entry of Hugging Face's cache is more than a tokenizer, or an interrupted download.
    private static func hasWeights(_ entry: String) -> Bool {
        let files = LocalPath("\(entry)/snapshots").entries.flatMap { LocalPath($0).entries }
        let isLight = files.allSatisfy {
            [".jinja", ".json", ".md", ".model", ".py", ".txt"].contains(where: $0.hasSuffix)
        }
        return (files.isEmpty || !isLight)
            && !Files.names(in: "\(entry)/blobs").contains { $0.hasSuffix(".incomplete") }
    }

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
