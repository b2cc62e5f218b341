import FileTrees
import Glibc
import Model

/// What an ended container wrote into its installed folders and data sets.
///
/// No download writes there, so the files wait in `TreePath.held` among the outputs.
struct HeldFiles {
    /// One remark for each kind of file, the gravest first.
    private(set) var remarks: [OutputRemark] = []
    /// The layers that have such files.
    private var layers: [String] = []

    /// How many entries are looked at below each folder.
    private static let searchedCountMax = 10_000
    /// The names that installers of programs, and of packages for Python, R and Node.js, write.
    private static let installedNames: Set = [
        "bin", "include", "METADATA", "PKG-INFO", "package.rds", "package.json", "site-packages",
    ]
    /// The top folders of an environment, in which its programs keep their own files.
    private static let environmentFolders = ["etc/", "lib/", "lib64/", "share/", "var/"]

    /// Searches the container's layers over installed folders; blocks the thread.
    init(of paths: ContainerPaths) {
        let all = Files.names(in: paths.softwareLayers).sorted().map {
            "\(paths.softwareLayers)/\($0)"
        }
        let home = Files.text(paths.hereMark).flatMap { $0.isEmpty ? nil : $0 }
        var (strays, installs) = (PathTally(), PathTally())
        for layer in all where !DataChanges.isDataSet(layer) {
            let (place, files) = (Self.place(of: layer), Self.files(in: "\(layer)/upper"))
            guard !files.isEmpty, home.map({ place.hasPrefix("\($0)/.cache/") }) != true else {
                continue
            }
            layers.append(layer)
            let isInstall = place.contains("/.") || files.contains(where: Self.isInstalled)
            for path in files.map({ Array("\(place)/\($0)".utf8) }) {
                if isInstall { installs.add(path) } else { strays.add(path) }
            }
        }
        let dataSets = all.filter(DataChanges.isDataSet)
        remarks =
            [
                strays.wholeText.map { OutputRemark(.strayFiles, detail: $0) },
                installs.wholeText.map { OutputRemark(.installs, detail: $0) },
            ].compactMap { $0 } + DataChanges.remarks(in: dataSets)
        if remarks.contains(where: { $0.cause == .dataChanges }) { layers += dataSets }
    }

    /// Whether there is anything to store.
    var hasFiles: Bool { !layers.isEmpty }

    /// Stores the files, and lists them by their paths among the outputs; blocks the thread.
    func pack(into writer: TreeWriter, _ given: PackOptions, reading source: some BlobSource) throws
        -> FileListing
    {
        var listing = FileListing()
        for layer in layers {
            var options = given
            let isCopy = DataChanges.copyTest(in: layer)
            options.filter = { path, status in
                if status.kind == .folder { return .descend }
                return status.kind == nil || path.isBytecode || isCopy("/\(path)")
                    ? .skip : .include
            }
            let tree = try TreePacker.pack(
                [PackSource(path: "\(layer)/upper")], into: writer, options: options)
            let top = TreePath.held.bytes + "\(Self.place(of: layer))/".utf8
            for (path, item) in try FileListing(tree.tree.digest, from: source).items {
                if let place = TreePath(valid: top + path.bytes) { listing.items[place] = item }
            }
        }
        return listing
    }

    private static func place(of layer: String) -> String { Files.text("\(layer)/place") ?? "" }

    private static func isInstalled(_ file: String) -> Bool {
        Files.components(file).contains(where: installedNames.contains)
            || environmentFolders.contains(where: file.hasPrefix)
    }

    /// The non-empty files below a folder, without caches and locks; empty ones may be mount points.
    private static func files(in top: String) -> [String] {
        guard Files.status(top)?.isDirectory == true else { return [] }
        var (pending, count, files) = ([""][...], 0, [String]())
        while count < searchedCountMax, let folder = pending.popFirst() {
            for name in Files.names(in: "\(top)/\(folder)").sorted().prefix(searchedCountMax)
            where !name.hasPrefix(".") && !["__pycache__", "cache"].contains(name)
                && !name.hasSuffix(".lock") && !name.hasSuffix(".pid")
            {
                count += 1
                guard let status = Files.status("\(top)/\(folder)\(name)") else { continue }
                if status.isDirectory { pending.append("\(folder)\(name)/") }
                if status.isFile, status.st_size > 0 { files.append(folder + name) }
            }
        }
        return files
    }
}
