import FileTrees
import Glibc
import Model

/// The folder that a task sees as `/work`, with the records that identify its outputs.
///
/// The task controls everything below `root`, but not the records, which are outside `root`.
struct WorkFolder: Sendable {
    /// The directory that contains `root` and the records.
    let directory: String
    /// The container that may have the folder mounted.
    var container: ContainerPaths?
    /// The container's `/work` overlay, if the daemon holds it.
    var heldOverlay: Overlay?

    /// The folder mounted at `/work`; with `inputLayers`, the upper folder of that overlay.
    var root: String { "\(directory)/root" }
    /// The overlayfs work directory, where inputs are copied up.
    var overlayWork: String { "\(directory)/overlay" }
    /// The same for the overlay that `HomeLookups` gives a home among copied inputs.
    var homeOverlayWork: String { "\(directory)/home-overlay" }
    /// The file that lists `inputLayers`, each followed by a NUL byte.
    private var layersFile: String { "\(directory)/layers" }
    /// The folder with an empty marker file for each unpacked tree that the task uses.
    private var usesFolder: String { "\(directory)/trees" }
    /// The file that records the inputs' state right after unpacking.
    var baseline: String { "\(directory)/baseline" }
    /// The file that lists the mount points below `/work`, each followed by a NUL byte.
    private var mountsFile: String { "\(directory)/mounts" }
    private var namesFile: String { "\(directory)/names" }
    private var homePathsFile: String { "\(directory)/home-paths" }
    private static let homeFolder = TreePath.taskHome
    /// The file that records the stored outputs.
    private var resultFile: String { "\(directory)/result" }
    /// The file that names the files removed for a full disk.
    private var removedFile: String { "\(directory)/removed" }

    /// Whether the folder was prepared completely, and is still there.
    var isReady: Bool { Files.exists(mountsFile) && Files.exists(root) }

    /// The overlay's lower layers, topmost first; empty if the inputs were copied into `root`.
    var inputLayers: [String] {
        (Files.read(layersFile) ?? []).split(separator: 0).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    /// The keys of the unpacked trees that this folder needs.
    var treesInUse: [String] { Files.exists(root) ? Files.names(in: usesFolder) : [] }

    // MARK: Before the task runs

    /// Makes the empty folder.
    func create(for user: FileOwner) throws(RunnerError) {
        try Files.makeDirectory(root, mode: 0o755)
        guard chown(root, user.user, user.group) == 0, chmod(root, 0o755) == 0 else {
            throw Files.failure("set the owner of", root)
        }
    }

    /// Notes that the task uses an unpacked tree.
    func recordUse(of key: String) throws(RunnerError) {
        try Files.makeDirectory(usesFolder)
        try Files.write([], to: "\(usesFolder)/\(key)")
    }

    /// Records the folder's lower layers.
    func lay(over layers: [String]) throws(RunnerError) {
        try Files.makeDirectory(overlayWork)
        try Files.write(Array(layers.map { $0 + "\0" }.joined().utf8), to: layersFile)
    }

    /// Creates the working directory, checkpoint folders and mount parents, and records the mounts.
    ///
    /// The runtime would create those folders too, but owned by root instead of the task's user.
    func finish(_ plan: ContainerPlan) throws(RunnerError) {
        let mountPoints = (plan.tree.mounts.map(\.target) + plan.software.linksInWork)
            .compactMap(plan.pathInWork)
        let start = plan.spec.workingDirectory.flatMap(plan.tree.resolve).flatMap(plan.pathInWork)
        let checkpoints = (plan.spec.checkpoint?.folders ?? [])
            .filter { $0 != CheckpointSpec.wholeWork }.map { Files.components($0) }
        let named = plan.spec.homePaths.compactMap {
            try? TreePath("\(TaskFiles.homeFolder)/\($0)")
        }
        .filter(Self.homeFolder.contains)
        var inHome =
            plan.home.isInWork
            ? [[TaskFiles.homeFolder]] + named.map { Files.components("\($0.parent)") } : []
        inHome += plan.home.outside.map { [TaskFiles.outsideFolder] + $0 }
        for names in mountPoints.map({ Array($0.dropLast()) }) + [start ?? []] + checkpoints
            + inHome
        {
            _ = makeFolders(names, for: plan)
        }
        if let target = plan.work?.target {
            try Files.write(
                text: plan.home.names(ofWork: target).fields.joined(separator: "\0"), to: namesFile)
        }
        if plan.home.isInWork {
            try Files.write(named.flatMap { $0.bytes + [0] }, to: homePathsFile)
        }
        if let spec = plan.spec.checkpoint, let target = plan.work?.target {
            try CheckpointFolder.record(
                spec, hasOutputs: plan.spec.checkpointsOutputs, in: self,
                mountPoint: Files.path(target))
        }
        let record = mountPoints.map { $0.joined(separator: "/") + "\0" }.joined()
        try Files.write(Array(record.utf8), to: mountsFile)
    }

    /// Creates nested folders owned by the task's user, before the task runs; follows no symlinks.
    ///
    /// - Returns: The last folder's path on the node; `nil` if something else is in the way.
    func makeFolders(_ names: [String], for plan: ContainerPlan) -> String? {
        var made: [(path: String, input: stat)] = []
        defer {
            for (path, input) in made {
                utimensat(AT_FDCWD, path, [input.st_atim, input.st_mtim], 0)
            }
        }
        for depth in names.indices {
            let inside = Files.path(names[...depth])
            // Copy the input folder's mode and time, since an overlay shows the upper folder's.
            let input = plan.work?.source.flatMap { Files.status($0 + inside) }
            guard input?.isDirectory != false, Files.status(root + inside)?.isDirectory != false
            else { return nil }
            guard mkdir(root + inside, 0o755) == 0 else { continue }
            _ = chown(root + inside, plan.account.user.user, plan.account.user.group)
            chmod(root + inside, input?.st_mode ?? 0o755)
            if let input { made.append((root + inside, input)) }
        }
        return root + Files.path(names)
    }

    // MARK: While and after it runs

    /// The paths at which the container sees this folder; `nil` if an older release started the
    /// container.
    var names: WorkNames? {
        Files.text(namesFile).map {
            WorkNames(
                fields: $0.split(separator: "\0", omittingEmptySubsequences: false).map(String.init)
            )
        }
    }

    /// The home paths that the user sent with the task, as with `--home-path`.
    ///
    /// It is `nil` if the task's home is outside this work folder.
    var homePaths: [TreePath]? {
        Files.read(homePathsFile)?.split(separator: 0).compactMap { TreePath(valid: Array($0)) }
    }

    /// The selection of the task's outputs; `nil` for all new or changed files.
    func outputs(of files: TaskFiles) throws -> PackSelection? {
        try patterns(of: files).map(PackSelection.matching)
    }

    /// The patterns that the outputs match; `nil` if the task has none.
    func patterns(of files: TaskFiles) throws -> DownloadGlobs? {
        guard !files.downloads.isEmpty else { return nil }
        var globs = try DownloadGlobs(files.downloads)
        for path in homePaths ?? [] { globs.add(path) }
        if TreePath.outside.exists(in: root) { globs.add(.outside) }
        return globs
    }

    /// Packs a selection of the folder, without its mount points; links stay links.
    func pack(
        _ selection: PackSelection?, into writer: TreeWriter, sizeBytesMax: UInt64,
        ticket: LargeJobLimit.Ticket, options: PackOptions = PackOptions()
    ) throws -> FileTree {
        var options = options
        options.progress = { ticket.admit($0) }
        options.sizeBytesMax = sizeBytesMax
        return try select(selection, options) { top, options in
            var options = options
            try options.completeDatabases(in: top)
            return try pack(top, into: writer, options)
        }
    }

    /// Calls `body` with the folder's path and the options that pack `selection`.
    ///
    /// A `nil` selection means all changed files.
    func select<Value>(
        _ selection: PackSelection?, _ options: PackOptions,
        _ body: (String, PackOptions) throws -> Value
    ) throws -> Value {
        var options = options
        if let copies = UnsyncedCopies(in: self) {
            options.filter = { [other = options.filter] in
                max(copies.decide($1), other?($0, $1) ?? .include)
            }
        }
        switch selection {
        case .below?: break
        default:
            guard let restored = RestoredFiles(in: self) else { break }
            options.filter = { [other = options.filter] in
                max(restored.decide($0, $1), other?($0, $1) ?? .include)
            }
        }
        func select(_ top: String, changes: PackSelection) throws -> Value {
            options.selection = try LinkTargets(in: top, changes: changes, tops: names?.tops ?? [])
                .adding(to: selection ?? changes)
            return try body(top, confined(options))
        }
        // Skip the mount if nothing changed, as is usual for an array's members.
        guard selection != nil || !Files.names(in: root).isEmpty else {
            return try select(root, changes: .changed(baseline: baseline))
        }
        return try view(select)
    }

    /// Calls `body` with a path to the files as the task sees them, and which ones it changed.
    func view<Value>(_ body: (String, PackSelection) throws -> Value) throws -> Value {
        try withChanges { changes in
            guard case .overlaid = changes else { return try body(root, changes) }
            // Once the server of its lowest layer has died, the task's overlay cannot be listed.
            let isWhole = homePaths == nil || container.map { HomeLookups(of: $0).wake() } != false
            let overlay =
                try (isWhole ? heldOverlay ?? monitorsOverlay : nil)
                ?? Overlay(layers: [root] + lowerLayers)
            return try use(overlay) { try body($0, changes) }
        }
    }

    /// The overlay that a running container's monitor has mounted in its own namespace: that of
    /// `/work`, or with copied inputs, that of the home.
    ///
    /// Mounting a second overlay is undefined behavior while the task changes the upper folder.
    var monitorsOverlay: Overlay? {
        guard let container, !Files.exists(container.exitFile), let monitor = container.monitor,
            case let pin = Files.realPath(
                inputLayers.isEmpty ? container.homePin : container.workPin),
            let below = Files.status(inputLayers.isEmpty ? root : pin),
            let overlay = try? Overlay(layers: ["/proc/\(monitor)/root\(pin)"]),
            let shown = overlay.read(Files.status)
        else { return nil }
        return shown.st_dev == below.st_dev ? nil : overlay
    }

    /// Calls `body` with the selection of files that the task changed.
    func withChanges<Value>(_ body: (PackSelection) throws -> Value) throws -> Value {
        let lower = lowerLayers
        guard !lower.isEmpty else { return try body(.changed(baseline: baseline)) }
        return try Overlay(layers: lower).read { try body(.overlaid(inputs: $0, upper: root)) }
    }

    /// Calls `body` with a writable path to the task's files; no task may be using them.
    func edit<Value>(_ body: (String) throws -> Value) throws -> Value {
        let lower = lowerLayers
        guard !lower.isEmpty else { return try body(root) }
        let scratch = "\(directory)/edit"
        Files.remove(scratch)
        try Files.makeDirectory(scratch)
        defer { Files.remove(scratch) }
        return try use(Overlay(layers: lower, upper: root, work: scratch), body)
    }

    /// Releases the unpacked inputs; the folder then shows only what the task has written.
    func detachInputs() { [layersFile, usesFolder].forEach(Files.remove) }

    /// `inputLayers`, or none if any is gone, as after a reboot.
    var lowerLayers: [String] {
        let layers = inputLayers
        return layers.allSatisfy(Files.exists) ? layers : []
    }

    private func use<Value>(_ overlay: Overlay, _ body: (String) throws -> Value) throws -> Value {
        do {
            return try overlay.read(body)
        } catch let error as FileTreeError {
            throw FileTreeError(error.code, "\(error)".replacing(overlay.path, with: root))
        }
    }

    /// Packs the selected files in `folder`, a path from `view`, without the mount points.
    func pack(_ folder: String, into writer: TreeWriter, _ options: PackOptions) throws -> FileTree
    {
        try TreePacker.pack([PackSource(path: folder)], into: writer, options: confined(options))
            .tree
    }

    /// Pack options for walking the task's files, which follow no link and skip mount points.
    func confined(_ options: PackOptions) -> PackOptions {
        var options = options
        options.isUntrusted = true
        let (mountPoints, homePaths) = (self.mountPoints, self.homePaths)
        guard !mountPoints.isEmpty || homePaths != nil || TreePath.outside.exists(in: root) else {
            return options
        }
        options.filter = { [other = options.filter] path, status in
            if mountPoints.contains(path) { return .skip }
            if let homePaths, Self.homeFolder.contains(path),
                !homePaths.contains(where: { $0.contains(path) || $0 == path.database })
            {
                if status.kind == .folder, homePaths.contains(where: path.contains) {
                    return .descend
                }
                if path.isTraceInHome { return .skip }
                if status.kind == .folder { return max(.descend, other?(path, status) ?? .include) }
            }
            // The node makes folders outside the project, as mount points and for named paths.
            let isParent =
                status.kind == .folder
                && (TreePath.outside.contains(path) || mountPoints.contains(where: path.contains))
            return max(isParent ? .descend : .include, other?(path, status) ?? .include)
        }
        return options
    }

    /// The mount points below `/work`.
    var mountPoints: [TreePath] {
        (Files.read(mountsFile) ?? []).split(separator: 0).compactMap {
            try? TreePath(String(decoding: $0, as: UTF8.self))
        }
    }

    /// The outputs that were stored from the folder; `nil` if none were.
    var result: AttemptOutputs? {
        guard let text = Files.text(resultFile), text.utf8.last == UInt8(ascii: ".") else {
            return nil
        }
        return OutcomeReason(stored: String(text.dropLast())).outputs
    }

    /// Records the stored outputs if the disk has room; a trailing "." marks the file complete.
    func record(_ outputs: AttemptOutputs) {
        try? Files.write(OutcomeReason("", outputs: outputs).bytes + ".".utf8, to: resultFile)
    }

    /// Says which of the task's files were removed for a full disk; `nil` if none was.
    var removalNotice: String? {
        Files.text(removedFile).map {
            $0.isEmpty ? "the node's disk was full, so some were removed" : $0
        }
    }

    /// Records that files are removed for a full disk.
    func noteRemoval(_ notice: String) { try? Files.write(text: notice, to: removedFile) }

    /// An error's message, with paths as the task sees them.
    func describe(_ error: any Error) -> String {
        "\(error)".replacing(root, with: TaskFiles.directory)
    }
}
