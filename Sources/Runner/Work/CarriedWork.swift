import FileTrees
import Model

/// Repeats the changes of an earlier attempt, member or run in `/work`, where they count as this attempt's own.
struct CarriedWork {
    let folder: WorkFolder
    let blobs: BlobStore

    /// The most files of earlier members or runs that the marks list as deleted.
    private static let deletedCountMax = 10_000

    /// The file that says that the folder continues a sequence; it lists what the earlier ones have had.
    private var record: String { "\(folder.directory)/sequence" }

    /// Restores the files before the task starts; blocks the thread.
    func restore(
        _ carried: CarriedFiles, for spec: TaskSpec, options: UnpackOptions,
        admit: (TreeProgress) throws -> Void
    ) throws {
        let marks = try blobs.marks(carried.marks?.digest)
        // Members that have run side by side have left only their own files.
        guard !carried.isOfSequence || marks.isOfSequence || carried.trees.isEmpty else { return }
        if !marks.deleted.isEmpty {
            try folder.edit { try CheckpointUnpacker.remove(marks.deleted.sorted(), in: $0) }
        }
        // A run that found the last one's checkpoint would take its work for done.
        let isRun = carried.isOfSequence && spec.owningSchedule != nil
        let dropped = isRun ? try (spec.checkpoint?.folders ?? []).map { try TreePath($0) } : []
        var paths: [TreePath] = []
        if let tree = carried.files?.digest, !dropped.contains(.root) {
            let scope = try CheckpointScope(folders: [CheckpointSpec.wholeWork], hasLiveSync: false)
            _ = try CheckpointUnpacker(scope, into: folder, options: options)
                .restore(tree, from: blobs, admit: admit)
            try folder.edit { try CheckpointUnpacker.remove(dropped + [.held], in: $0) }
            let reader = try blobs.reader(of: tree)
            try TreeManifest(root: tree, from: reader).forEachEntry(from: reader) { entry in
                if !(dropped + [.held]).contains(where: { $0.contains(entry.path) }) {
                    paths.append(entry.path)
                }
            }
        }
        guard carried.isOfSequence || marks.isOfSequence else { return }
        try Files.write((paths + marks.deleted.sorted()).flatMap { $0.bytes + [0] }, to: record)
    }

    /// Marks the outputs of a sequence's member or run, with the earlier ones' files that are gone.
    func mark(_ marks: inout OutputMarks) throws {
        guard let bytes = Files.read(record) else { return }
        marks.isOfSequence = true
        let paths = bytes.split(separator: 0).compactMap { TreePath(valid: Array($0)) }
        guard !paths.isEmpty else { return }
        try folder.view { top, _ in
            let gone = paths.filter {
                !$0.exists(in: top) && ($0.parent.isRoot || $0.parent.exists(in: top))
            }
            marks.deleted.formUnion(gone.prefix(Self.deletedCountMax))
        }
    }
}
