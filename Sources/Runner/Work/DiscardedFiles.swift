import FileTrees
import Glibc
import Model

/// Sorts the files that an ended container wrote outside its outputs, by what their loss means.
struct DiscardedFiles {
    private var found: [OutputRemark.Cause: PathTally] = [:]

    /// How many entries are looked at below each folder.
    private static let searchedCountMax = 10_000
    /// How many of a home's dot folders are searched.
    private static let dotFoldersMax = 64
    /// The folders of the system and its package managers, which are not searched for stray files.
    private static let systemFolders: Set = [
        "bin", "boot", "dev", "etc", "lib", "lib32", "lib64", "proc", "run", "sbin", "sys", "tmp",
        "usr", "var/cache", "var/lib/apt", "var/lib/dpkg", "var/lib/dnf", "var/lib/pam",
        "var/lib/rpm", "var/lib/systemd", "var/lib/ucf", "var/lock", "var/log", "var/run",
        "var/spool", "var/tmp",
    ]
    /// The names that installers of programs, and of packages for Python, R and Node.js, write.
    private static let installedNames: Set = [
        "bin", "include", "METADATA", "PKG-INFO", "package.rds", "package.json",
    ]
    /// What IPython and Jupyter write for themselves in every run.
    private static let notebookRecords = [
        "/history.sqlite", "/nbsignatures.db", "/notebook_secret",
    ]
    private static let databaseEndings = [".db", ".duckdb", ".sqlite", ".sqlite3"]
    /// Parts of the paths of caches, logs, temporary files and default settings, whose loss changes no result.
    private static let trivia = [
        "cache", "fontlist", "keras.json", ".lock", ".log", ".pid", "readme", "tmp/", "telemetry",
    ]

    /// Searches the root layer, the `layers` over installed folders and the home; blocks the thread.
    ///
    /// With `isHomeStored`, the `UnnamedHomeFiles` have made their own remark on what did not fit.
    init(of paths: ContainerPaths, layers: [String], isHomeStored: Bool) {
        let home = paths.submittersHome
        if Files.exists(paths.hereMark) {
            add(
                Self.files(in: "\(paths.layer)/upper") {
                    Self.systemFolders.contains($0) || "/\($0)" == home
                }, at: "", as: .strayFiles)
        }
        for layer in layers {
            let place = Files.text("\(layer)/place") ?? ""
            let files = Self.files(in: "\(layer)/upper") {
                $0.hasSuffix(".lock") || $0.hasSuffix(".pid") || "/\($0)".hasSuffix("/cache")
            }
            if Self.isInstall(files) {
                add(files, at: place, as: .installs)
            } else if home.map({ place.hasPrefix("\($0)/.cache/") }) != true {
                add(files, at: place, as: .strayFiles)
            }
        }
        guard let top = paths.writtenHome else { return }
        // With `homePaths`, the home is in `/work`, and files outside dot folders are outputs.
        let named = paths.work.homePaths?.map { "\($0)".dropFirst(TaskFiles.homeFolder.count + 1) }
        if named == nil, !isHomeStored {
            add(Self.files(in: top) { _ in false }, at: "~", as: .homeFiles)
        }
        for name in Files.names(in: top).sorted().filter({ $0.hasPrefix(".") }).prefix(
            Self.dotFoldersMax)
        where name != ".cache" && named?.contains(name[...]) != true {
            let files = Self.files(in: "\(top)/\(name)") { path in
                named?.contains { "\(name)/\(path)" == $0 || "\(name)/\(path)".hasPrefix("\($0)-") }
                    == true
            }
            add(files, inDotFolder: name)
        }
    }

    /// One remark for each kind of loss, the gravest first.
    var remarks: [OutputRemark] {
        [OutputRemark.Cause.strayFiles, .homeFiles, .installs, .homeSettings].compactMap { cause in
            found[cause]?.wholeText.map { OutputRemark(cause, detail: $0) }
        }
    }

    private mutating func add(_ files: [String], inDotFolder name: String) {
        guard name != ".local" || !Self.isInstall(files) else {
            return add(files, at: "~/\(name)", as: .installs)
        }
        for file in files where !Self.notebookRecords.contains(where: file.hasSuffix) {
            let isDatabase = Self.databaseEndings.contains(where: file.hasSuffix)
            guard
                isDatabase || !Self.trivia.contains(where: { strstr(file.lowercased(), $0) != nil })
            else { continue }
            add([file], at: "~/\(name)", as: isDatabase ? .homeFiles : .homeSettings)
        }
    }

    private mutating func add(_ files: [String], at place: String, as cause: OutputRemark.Cause) {
        for file in files { found[cause, default: PathTally()].add(Array("\(place)/\(file)".utf8)) }
    }

    private static func isInstall(_ files: [String]) -> Bool {
        files.contains { Files.components($0).contains(where: installedNames.contains) }
    }

    /// The non-empty files below a folder; empty ones may be mount points.
    private static func files(in top: String, skipping isSkipped: (String) -> Bool) -> [String] {
        guard Files.status(top)?.isDirectory == true else { return [] }
        var (pending, count, files) = ([""][...], 0, [String]())
        while count < searchedCountMax, let folder = pending.popFirst() {
            for name in Files.names(in: "\(top)/\(folder)").sorted().prefix(searchedCountMax)
            where !name.hasPrefix(".") && name != "__pycache__" && !isSkipped(folder + name) {
                count += 1
                guard let status = Files.status("\(top)/\(folder)\(name)") else { continue }
                if status.isDirectory { pending.append("\(folder)\(name)/") }
                if status.isFile, status.st_size > 0 { files.append(folder + name) }
            }
        }
        return files
    }
}
