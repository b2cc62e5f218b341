import FileTrees
import Glibc
import Model

/// The results that a container has written into its root layer, and so outside `/work`.
///
/// They join the outputs: the home's in `TreePath.taskHome`, and others in `TreePath.outside`. For a
/// task without files, they are the new ones in its working folder and in `/`. Source: decision 146.
struct LayerResults {
    private let upper: String
    /// The task's home, as a path in the layer.
    private var home: TreePath?
    /// Whether the home is the submitter's, and has results that nobody has named.
    private var returnsHome = false
    /// Whether the task has no `/work`.
    private(set) var isPlain = false
    /// Whether files that nobody has named are kept; an image's own folders are no place for results.
    private var keepsStrays = false
    /// The paths of `TaskSpec.outsidePaths`, in `TreePath.outside`.
    private(set) var named: [TreePath] = []
    /// The mount points, which the runtime has made.
    private var mountPoints: Set<TreePath> = []
    /// The Unix time in nanoseconds up to which the node has written into the layer.
    private let preparedNanoseconds: Int64

    /// The folders of the system and its package managers, which hold no results.
    private static let systemFolders: Set = [
        "bin", "boot", "dev", "etc", "lib", "lib32", "lib64", "proc", "run", "sbin", "sys", "tmp",
        "usr", "var/cache", "var/lib/apt", "var/lib/dpkg", "var/lib/dnf", "var/lib/pam",
        "var/lib/rpm", "var/lib/systemd", "var/lib/ucf", "var/lock", "var/log", "var/run",
        "var/spool", "var/tmp",
    ]

    /// The working folder of a task without files, as a path in the layer.
    private static let start = TreePath(valid: Array(TaskFiles.directory.utf8.dropFirst())) ?? .root

    /// The first letter of a field in the record.
    private enum Field: Character {
        case plain = "p"
        case strays = "s"
        case ownHome = "h"
        case submittersHome = "H"
        case named = "n"
        case mountPoint = "m"
    }

    /// Records what counts as a result; call it once the layer has the node's own files.
    static func record(_ plan: ContainerPlan, _ paths: ContainerPaths) throws(RunnerError) {
        let spec = plan.spec
        guard
            spec.returnsNewFiles || plan.work != nil && (spec.isStrict || !spec.localPaths.isEmpty)
        else { return }
        var fields: [(Field, [String])] = plan.tree.mounts.map { (.mountPoint, $0.target) }
        fields += spec.outsidePaths.compactMap(plan.tree.resolve).map { (.named, $0) }
        if plan.work == nil { fields.append((.plain, [])) }
        if spec.rootfs == .host { fields.append((.strays, [])) }
        if let folder = plan.home.folder {
            fields.append((.submittersHome, folder))
        } else if let own = plan.tree.resolve(plan.account.user.home), !own.isEmpty {
            fields.append((.ownHome, own))
        }
        let text = fields.map { "\($0.rawValue)\($1.joined(separator: "/"))\0" }.joined()
        try Files.write(text: text, to: paths.layerResultsFile)
    }

    /// Reads the record; `nil` if the layer can have no results, or was emptied for a full disk.
    init?(of paths: ContainerPaths) {
        guard let text = Files.text(paths.layerResultsFile), Files.exists("\(paths.layer)/upper"),
            let status = Files.status(paths.layerResultsFile)
        else { return nil }
        (upper, preparedNanoseconds) = ("\(paths.layer)/upper", status.modifiedNanoseconds)
        for field in text.unicodeScalars.split(separator: "\0") {
            let rest = String(field.dropFirst())
            let path = TreePath(valid: Array(rest.utf8))
            switch field.first.flatMap({ Field(rawValue: Character($0)) }) {
            case .plain: isPlain = true
            case .strays: keepsStrays = true
            case .ownHome: home = path
            case .submittersHome: (home, returnsHome) = (path, true)
            case .named: named += [try? TreePath("\(TreePath.outside)/\(rest)")].compactMap { $0 }
            case .mountPoint: mountPoints.formUnion([path].compactMap { $0 })
            case nil: break
            }
        }
    }

    /// Stores the results, and lists them by their paths among the outputs; blocks the thread.
    ///
    /// With `onlyNamed`, as for `--download`, the home and other strays are left out.
    func pack(
        onlyNamed: Bool, into writer: TreeWriter, _ given: PackOptions,
        reading source: some BlobSource
    ) throws -> FileListing {
        var (options, isFound) = (given, false)
        options.filter = { path, status in
            let decision = decide(path, status, onlyNamed: onlyNamed)
            if decision == .include { isFound = true }
            return decision
        }
        var listing = FileListing()
        // Most tasks write nothing here, and then store no blob either.
        var search = options
        search.progress = { _ in }
        _ = try TreePacker.measure([PackSource(path: upper)], options: search)
        guard isFound else { return listing }
        let tree = try TreePacker.pack([PackSource(path: upper)], into: writer, options: options)
        for (path, item) in try FileListing(tree.tree.digest, from: source).items {
            // `FileListing` adds the folders above the home again, if other results need them.
            guard home.map(path.contains) != true, !isPlain || path != Self.start,
                let place = place(of: path)
            else { continue }
            listing.items[place] = item
        }
        return listing
    }

    /// Moves the results into an ended task's folder, which can outlast the layer; blocks the thread.
    func move(into work: WorkFolder, withStrays: Bool) {
        var (layer, options, found) = (self, PackOptions(), [TreePath]())
        layer.keepsStrays = keepsStrays && withStrays
        options.isUntrusted = true
        options.filter = { path, status in
            let decision = layer.decide(path, status, onlyNamed: false)
            guard decision == .include, status.kind != .folder else { return decision }
            if status.kind != nil, found.count < TreeLimits.entryCountMax { found.append(path) }
            return .skip
        }
        _ = try? TreePacker.measure([PackSource(path: upper)], options: options)
        guard !found.isEmpty, (try? Files.makeDirectory(work.root, mode: 0o755)) != nil else {
            return
        }
        for path in found {
            // The task may have left links in its folder, and none is followed.
            var folder = Descriptor.workingDirectory.openFolder(FileName(work.root))
            guard let place = place(of: path) else { continue }
            for name in place.parent.bytes.split(separator: 0x2F).map({ FileName($0) }) {
                mkdirat(folder?.number ?? -1, name.text, 0o755)
                folder = folder?.openFolder(name)
            }
            let source = FileName(Array("\(upper)/".utf8) + path.bytes)
            renameat(AT_FDCWD, source.text, folder?.number ?? -1, FileName(place.name).text)
        }
    }

    /// The task's temporary files, which can be removed without losing a result.
    var scratch: [String] {
        guard Files.status("\(upper)/tmp")?.isDirectory == true else { return [] }
        return Files.names(in: "\(upper)/tmp")
            .filter { name in home.map { "\($0)/".hasPrefix("tmp/\(name)/") } != true }
            .map { "\(upper)/tmp/\($0)" }
    }

    /// Whether an output is a file that was written where nothing comes back.
    func isStray(_ entry: TreeEntry) -> Bool {
        entry.kind == .file && entry.sizeBytes > 0 && TreePath.outside.contains(entry.path)
            && !entry.path.belongs(toAnyOf: named) && !entry.path.isHidden
    }

    /// The path that an entry of the layer has among the outputs.
    private func place(of path: TreePath) -> TreePath? {
        if isPlain, Self.start.containsOther(path) {
            return TreePath(valid: Array(path.bytes.dropFirst(Self.start.bytes.count + 1)))
        }
        guard let home, home.contains(path) else {
            return isPlain ? path : TreePath(valid: TreePath.outside.bytes + [0x2F] + path.bytes)
        }
        let rest = returnsHome ? path.bytes.dropFirst(home.bytes.count) : [0x2F] + path.bytes[...]
        return TreePath(valid: (returnsHome ? TreePath.taskHome : .outside).bytes + rest)
    }

    private func decide(_ path: TreePath, _ status: FileStatus, onlyNamed: Bool) -> PackDecision {
        guard !mountPoints.contains(path), !path.isBytecode, let place = place(of: path) else {
            return .skip
        }
        let isFolder = status.kind == .folder
        if isPlain, Self.start.contains(path) {
            return path == Self.start ? .descend : status.kind == nil ? .skip : .include
        }
        if isFolder, home.map(path.contains) == true || named.contains(where: place.containsOther) {
            return .descend
        }
        // The node's own links are older than the record.
        if status.kind == .link, status.changedNanoseconds <= preparedNanoseconds { return .skip }
        if place.belongs(toAnyOf: named) { return .include }
        if returnsHome, home?.contains(path) == true {
            return onlyNamed || place.isTraceInHome ? .skip : isFolder ? .descend : .include
        }
        let isInOwnHome = home?.contains(path) == true
        let isSystems = Self.systemFolders.contains { "\(path)/".hasPrefix("\($0)/") }
        guard keepsStrays, !onlyNamed, isInOwnHome || !isSystems else { return .skip }
        let isHidden =
            isPlain && !isInOwnHome ? path.bytes.first == UInt8(ascii: ".") : path.isHidden
        return isHidden ? .skip : isFolder ? .descend : status.kind == nil ? .skip : .include
    }
}

extension TaskSpec {
    /// Whether a task without files starts in an empty `/work` of its root layer.
    ///
    /// In `/`, a result in `tmp/` or `run/` could not be told from the system's files. Mounts are often named from there.
    var startsInEmptyFolder: Bool {
        returnsNewFiles && volumes.isEmpty && options.tmpfs.isEmpty && ranks == nil
    }

    /// The folder in which the program starts.
    var startFolder: String {
        workingDirectory ?? (startsInEmptyFolder ? TaskFiles.directory : "/")
    }
}

extension TreePath {
    fileprivate func containsOther(_ other: TreePath) -> Bool { self != other && contains(other) }
}
