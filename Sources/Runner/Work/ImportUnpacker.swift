import FileTrees
import Model

/// Puts parents' outputs and a task's own inputs into one folder, and records what met there.
struct ImportUnpacker {
    private let blobs: BlobStore
    private let layers: LayeredUnpacker
    private var omittedMemberCount = 0
    private var overwritten: String?
    /// What ignore rules have kept out of a parent's checkpoint.
    private var ignored: String?

    /// How much of a task's ID names it, as in the client's tables.
    private static let shortIDLength = 12

    init(into folder: String, options: UnpackOptions, blobs: BlobStore) {
        self.blobs = blobs
        layers = LayeredUnpacker(into: folder, options: options)
    }

    /// Unpacks parents' outputs; a file whose name a later parent has taken goes beside the other.
    mutating func add(_ imports: [ImportedFiles], admit: (TreeProgress) throws -> Void) throws {
        for imported in imports.reversed() { try add(imported, admit: admit) }
    }

    private mutating func add(_ imported: ImportedFiles, admit: (TreeProgress) throws -> Void)
        throws
    {
        let path = try TreePath(imported.path)
        let shortID = String(imported.parent.description.suffix(Self.shortIDLength))
        var hasMatch = path.isRoot
        let folders = try (imported.checkpoint?.folders ?? []).map { try TreePath($0) }
        if let tree = imported.checkpoint?.tree {
            for folder in folders {
                let isFound = try add(
                    OutputPart(tree: tree), below: folder.contains(path) ? path : folder,
                    omitting: folder.isRoot ? [CheckpointMarks.folder] : [],
                    suffix: ".task-\(shortID)", admit: admit)
                hasMatch = hasMatch || isFound
            }
            if folders == [.root], ignored == nil {
                let reader = try blobs.reader(of: tree)
                ignored = try CheckpointMarks(
                    in: TreeManifest(root: tree, from: reader), from: reader
                )
                .ignoredText
            }
        }
        for part in imported.parts {
            let suffix = ".task-" + (part.firstIndex.map { "\($0)" } ?? shortID)
            if try add(part, below: path, omitting: folders, suffix: suffix, admit: admit) {
                hasMatch = true
            }
        }
        guard hasMatch else {
            throw WorkInputs.Failure.task(
                "\(FileTreeError.quoted(imported.path)) is not among the outputs of task "
                    + "\(imported.parent); check the path in --upload-from")
        }
        omittedMemberCount = max(omittedMemberCount, imported.omittedMemberCount)
        overwritten = overwritten ?? imported.overwritten
    }

    /// Unpacks the task's own inputs, except for the names that parents have brought.
    ///
    /// The user still has those files, and a stale copy beside a parent's would match `out/*` too.
    func add(inputs: BlobDigest, admit: (TreeProgress) throws -> Void) throws {
        _ = try add(OutputPart(tree: inputs), below: .root, suffix: nil, admit: admit)
    }

    /// Writes the baseline, if the options ask for one.
    ///
    /// - Returns: What the user must be told; often nothing.
    func finish() throws -> String {
        try layers.finish()
        let clauses: [String?] = [
            omittedMemberCount == 0
                ? nil : "the parent is a retry that left out \(omittedMemberCount) of the members",
            overwritten.map { "members of one chunk had overwritten \($0)" },
            ignored.map { "the parent's checkpoint lacks the ignored \($0)" },
            layers.renamed.text.map { "files had the same name, and were kept as \($0)" },
            Self.clause(displaced: layers.displaced),
            layers.excluded.text.map { "a retry replaced its failed chunk's \($0)" },
        ]
        return clauses.compactMap { $0 }.joined(separator: "; ")
    }

    /// Names the uploaded files that parents' files have replaced.
    static func clause(displaced: PathTally) -> String? {
        displaced.text.map { "parents' files replaced the uploaded \($0)" }
    }

    /// The `inputNotice` made of such texts; `nil` if all are empty.
    static func notice(_ texts: [String]) -> String? {
        let text = texts.filter { !$0.isEmpty }.joined(separator: "; ")
        return text.isEmpty ? nil : "--upload-from: \(text)"
    }

    private func add(
        _ part: OutputPart, below path: TreePath, omitting omitted: [TreePath] = [],
        suffix: String?,
        admit: (TreeProgress) throws -> Void
    ) throws -> Bool {
        let reader = try blobs.reader(of: part.tree)
        let manifest = try TreeManifest(root: part.tree, from: reader)
        let replaced = try manifest.files(replacedBy: part.replacedBy) { try blobs.reader(of: $0) }
        // For a small tree, a second thread costs more than it saves.
        let isLarge = manifest.tree.sizeBytes > LargeJobLimit.smallSizeBytesMax
        let source: any BlobSource = isLarge ? ReadAhead(reader) : reader
        return try layers.add(
            manifest, below: path, except: replaced, omitting: omitted, suffix: suffix,
            from: source, admit: admit)
    }
}

extension WorkFolder {
    /// Holds `inputNotice`.
    var inputNoticeFile: String { "\(directory)/notice" }

    /// What the user must know about how parents' outputs and a checkpoint were unpacked.
    var inputNotice: String? { Files.text(inputNoticeFile) }
}
