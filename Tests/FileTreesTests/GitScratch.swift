import Model
import Synchronization

@testable import FileTrees

/// A scratch folder with its own `HOME`, for running Git and uploading as `--here` does.
struct GitScratch {
    let scratch: Scratch
    private let store = TestStore()
    private let warnings = Warnings()

    private final class Warnings: Sendable {
        let lines = Mutex<[String]>([])
    }

    init() throws {
        scratch = try Scratch()
        try scratch.shell(
            """
            mkdir -p home/.config/git; printf '%s\\n' '[user]' name=a email=a@example.org \
                '[protocol "file"]' allow=always '[init]' defaultBranch=main > home/.gitconfig
            """)
    }

    var environment: [String: String] {
        ["HOME": scratch["home"], "PATH": "/usr/bin:/bin", "GIT_CONFIG_NOSYSTEM": "1"]
    }

    /// Runs a script, in which `repo NAME` makes a repository and `save` commits everything.
    @discardableResult
    func shell(_ script: String) throws -> String {
        try scratch.shell(
            """
            unset XDG_CONFIG_HOME "${!GIT_@}"
            export LC_ALL=C \(environment.map { "\($0.key)='\($0.value)'" }.joined(separator: " "))
            repo() { git init -q --template= "$1"; mkdir "$1/.git/info"; }
            save() { git add -A "$@" 2>/dev/null; git commit -q --allow-empty -m saved; }
            \(script)
            """)
    }

    /// The pack source that `--here` uses for a folder.
    func here(_ folder: String, variables: [String: String] = [:]) -> PackSource {
        var source = PackSource(path: scratch[folder], usesIgnoreRules: true)
        source.ignoreContext = IgnoreContext(environment: environment.merging(variables) { $1 }) {
            [warnings] line in warnings.lines.withLock { $0.append(line) }
        }
        return source
    }

    /// The sorted paths that `--here` uploads.
    ///
    /// Each byte of a path becomes one character, and a folder's path ends with a slash.
    func sent(_ folder: String, variables: [String: String] = [:]) throws -> [String] {
        try store.entries(TreePacker.pack([here(folder, variables: variables)], into: store)).map {
            String(String.UnicodeScalarView($0.path.bytes.map { Unicode.Scalar($0) }))
                + ($0.kind == .folder ? "/" : "")
        }.sorted()
    }

    /// Packs `sources`, and unpacks them into a new folder.
    func send(_ sources: [PackSource], to folder: String) throws {
        try scratch.shell("mkdir -p \(folder)")
        let tree = try TreePacker.pack(sources, into: store).tree
        try TreeUnpacker.unpack(tree.digest, from: store, into: scratch[folder])
    }

    /// The warnings since the last call.
    func takeWarnings() -> [String] {
        warnings.lines.withLock { lines in
            defer { lines = [] }
            return lines
        }
    }
}
