import FileTrees
import Model

/// The files that a task wrote in its home, outside dot folders, and that its outputs leave out.
///
/// They are stored with the output marks, which last as long as the task and are no result that
/// anybody must fetch (decision 117).
struct UnnamedHomeFiles {
    private let source: PackSource
    private let selection: PackSelection
    /// The folders that were searched, and the files and links that fit the limits.
    private var chosen: Set<TreePath> = []
    /// The files that exceed the limits.
    private(set) var discarded = PathTally()

    /// The most entries that are kept, since every reader of the marks lists them.
    private static let entryCountMax = 100_000

    /// Searches an ended container's home, and blocks; `nil` if no file with content can be kept.
    init?(of paths: ContainerPaths, _ files: TaskFiles) {
        let named = paths.work.homePaths
        // A home in `/work` is among the outputs, unless patterns choose those.
        guard named == nil || !files.downloads.isEmpty, let top = paths.writtenHome else {
            return nil
        }
        source = PackSource(path: top, destination: .taskHome)
        let hasInputs = named != nil && paths.work.inputLayers.isEmpty
        selection = hasInputs ? .changed(baseline: paths.work.baseline) : .all
        var (chosen, discarded, sizeBytes) = (Set<TreePath>(), PathTally(), UInt64(0))
        var options = self.options
        options.filter = { path, status in
            guard !path.isHiddenInHome, !path.isBytecode,
                named?.contains(path.database ?? path) != true
            else { return .skip }
            let ownBytes = status.kind == .file ? status.sizeBytes : 0
            guard chosen.count < Self.entryCountMax,
                ownBytes <= OutputMarks.unnamedSizeBytesMax - sizeBytes
            else {
                discarded.add(Array(path.shownFromHome.utf8))
                return .skip
            }
            chosen.insert(path)
            sizeBytes += ownBytes
            return .include
        }
        // Empty files and links alone do not count: the node makes such for its mounts.
        guard (try? TreePacker.measure([source], options: options)) != nil, sizeBytes > 0 else {
            return nil
        }
        (self.chosen, self.discarded) = (chosen, discarded)
    }

    /// Stores the files and `marks` as one tree; blocks the thread.
    func store(with marks: OutputMarks, in blobs: BlobStore, _ ticket: LargeJobLimit.Ticket) throws
        -> FileTree
    {
        var options = self.options
        options.progress = { ticket.admit($0) }
        options.filter = { [chosen] path, status in
            guard chosen.contains(path) else { return .skip }
            return status.kind == .folder ? .descend : .include
        }
        let writer = blobs.writer(for: .outputs)
        let packed = try TreePacker.pack([source], into: writer, options: options).tree
        let tree = try marks.write(
            into: writer, beside: FileListing(packed.digest, from: blobs.treeSource))
        try writer.commit(tree)
        return tree
    }

    private var options: PackOptions {
        var options = PackOptions()
        (options.isUntrusted, options.selection) = (true, selection)
        return options
    }
}

extension ContainerPaths {
    /// The path of the submitter's home; `nil` unless the task has that path.
    var submittersHome: String? { Files.text(hereMark).flatMap { $0.isEmpty ? nil : $0 } }

    /// The node's folder with what the task wrote in that home; `nil` if there is none.
    var writtenHome: String? {
        guard let home = submittersHome else { return nil }
        let isInWork = work.homePaths != nil
        let base = isInWork ? work.root : "\(layer)/upper"
        let way = Files.components(isInWork ? TaskFiles.homeFolder : home)
        // The task may have replaced a component of the path with a symlink.
        let isDirect = way.indices.allSatisfy {
            Files.status(base + Files.path(way[...$0]))?.isDirectory == true
        }
        return isDirect ? base + Files.path(way) : nil
    }
}
