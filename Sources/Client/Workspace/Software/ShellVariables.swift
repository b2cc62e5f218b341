import Console
import ControlAPI
import Glibc

/// The shell variables that affect a task's results, or that point to uploaded files.
///
/// They are selected by exact name, so that no secret is sent by accident.
struct ShellVariables: Sendable {
    /// The `KEY=VALUE` settings, in order.
    private(set) var settings: [String] = []

    /// Variables that hold colon-separated lists of folders.
    static let searchPaths: Set = [
        "PYTHONPATH", "R_LIBS", "R_LIBS_USER", "R_LIBS_SITE", "LD_LIBRARY_PATH",
    ]
    private static let locales: Set = [
        "LANG", "LC_ALL", "LC_ADDRESS", "LC_COLLATE", "LC_CTYPE", "LC_IDENTIFICATION",
        "LC_MEASUREMENT", "LC_MESSAGES", "LC_MONETARY", "LC_NAME", "LC_NUMERIC", "LC_PAPER",
        "LC_TELEPHONE", "LC_TIME",
    ]
    private static let plain: Set = [
        "LANGUAGE", "PYTHONDEVMODE", "PYTHONDONTWRITEBYTECODE", "PYTHONHASHSEED",
        "PYTHONINTMAXSTRDIGITS", "PYTHONIOENCODING", "PYTHONNOUSERSITE", "PYTHONOPTIMIZE",
        "PYTHONSAFEPATH", "PYTHONUTF8", "PYTHONWARNINGS", "HF_HUB_OFFLINE",
    ]
    /// The variables that locate tools' caches; sent only if they point to uploaded paths, since a
    /// task cannot create other paths.
    private static let caches: Set = [
        "XDG_CACHE_HOME", "HF_HOME", "HF_HUB_CACHE", "HF_DATASETS_CACHE", "HUGGINGFACE_HUB_CACHE",
        "TRANSFORMERS_CACHE", "SENTENCE_TRANSFORMERS_HOME", "TORCH_HOME", "KERAS_HOME", "NLTK_DATA",
        "TIKTOKEN_CACHE_DIR", "SCIKIT_LEARN_DATA",
    ]

    /// Selects which of the shell's variables to send, leaving out those in `names`; `folder` is
    /// the shell's absolute working folder.
    init(
        of shell: [String: String], in folder: String, for spec: SpecView, project: String?,
        software: SoftwarePlan?, except names: Set<String>
    ) {
        let layout = software?.layout ?? SoftwareLayout(project: project)
        func place(_ path: String) -> String {
            guard !path.isEmpty, let real = LocalPath(path, in: folder).resolved else {
                return path
            }
            let staysValid = !path.isAbsolutePath && project == folder && real.lies(in: folder)
            return staysValid ? path : layout.place(of: real)
        }
        func isSent(_ cache: String) -> Bool {
            let path = LocalPath(cache, in: folder)
            let real = path.resolved ?? LocalPath(path.path).normalized
            // Don't send a variable set to ~/.cache: the task finds that through its own home.
            let isAround =
                cache != shell["HOME"].map { "\($0)/.cache" }
                && software?.folders.contains { $0.place.lies(in: real) } == true
            return isAround || layout.isInProject(real) || software?.sends(real) == true
        }
        var chosen = ["PYTHONUNBUFFERED": "1"]
        chosen["TZ"] = LocalZone.name(shell) ?? shell["TZ"]
        if [nil, "none"].contains(spec.container.network), spec.nodes == nil {
            chosen["HF_HUB_OFFLINE"] = "1"
        }
        for (name, value) in shell where !value.isEmpty {
            if Self.searchPaths.contains(name) {
                chosen[name] = value.fields(separatedBy: ":").map(place).joined(separator: ":")
            } else if Self.caches.contains(name), isSent(value) {
                chosen[name] = place(value)
            } else if Self.locales.contains(name) ? Self.isLocale(value) : Self.plain.contains(name)
            {
                chosen[name] = value
            }
        }
        // If the user sets a locale for the task, send none of the shell's locale variables: the
        // shell's LC_ALL would override it.
        let setsLocale = !names.isDisjoint(with: Self.locales)
        settings = chosen.filter {
            !names.contains($0.key) && !(setsLocale && Self.locales.contains($0.key))
        }.map { "\($0.key)=\($0.value)" }.sorted()
    }

    /// Whether a locale is installed on this machine; setting a missing one has no effect.
    private static func isLocale(_ name: String) -> Bool {
        guard let locale = newlocale(1 << LC_CTYPE, name, nil) else { return false }
        freelocale(locale)
        return true
    }
}
