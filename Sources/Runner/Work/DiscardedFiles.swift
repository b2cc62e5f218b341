import FileTrees
import Glibc
import Model

/// Finds the files that an ended container wrote into its installed folders, which never come back.
struct DiscardedFiles {
    private var found: [OutputRemark.Cause: PathTally] = [:]

    /// How many entries are looked at below each folder.
    private static let searchedCountMax = 10_000
    /// The names that installers of programs, and of packages for Python, R and Node.js, write.
    private static let installedNames: Set = [
        "bin", "include", "METADATA", "PKG-INFO", "package.rds", "package.json",
    ]

    /// Searches the `layers` over installed folders; blocks the thread.
    init(of paths: ContainerPaths, layers: [String]) {
        let home = Files.text(paths.hereMark).flatMap { $0.isEmpty ? nil : $0 }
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
    }

    /// One remark for each kind of loss, the gravest first.
    var remarks: [OutputRemark] {
        [OutputRemark.Cause.strayFiles, .installs].compactMap { cause in
            found[cause]?.wholeText.map { OutputRemark(cause, detail: $0) }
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
