import FileTrees
import Model

/// Merges parents' outputs and a task's own inputs into one folder, and records conflicts.
struct ImportUnpacker {
    private let blobs: BlobStore
    private let layers: LayeredUnpacker
    private var omittedMemberCount = 0
    private var overwritten: String?
    /// A notice of the files that ignore rules kept out of a parent's checkpoint.
    private var ignored: String?

    /// Uploads that parent tasks left unchanged; unpacked last, and never over a result file.
    private var unchanged: [(tree: BlobDigest, files: Set<TreePath>)] = []
    /// The uploaded paths that parent tasks left unchanged, as one set, since an array's chunks
    /// mostly list the same paths.
    private var deferred: Set<TreePath> = []
    /// Journals and index files that a parent task deleted when it changed their data file.
    private var outdated: Set<TreePath> = []
    /// The journal and index files that were not unpacked, from a parent's outputs or the task's
    /// own upload, because a parent task made them stale.
    private var leftOut: Set<TreePath> = []
    /// The uploaded paths that a parent task deleted under `--delete`.
    ///
    /// `own` has only the paths in this task's own upload. `missing` has every deleted path that
    /// ends up absent from this task's folder.
    private var deleted: (own: Set<TreePath>, missing: Set<TreePath>) = ([], [])
    /// For each ancestor task, the paths that its descendants wrote or deleted.
    private var superseded: [TaskID: Set<TreePath>] = [:]
    /// The paths written or deleted by the parent task whose results are being unpacked; `nil` if
    /// that task has no ancestors.
    private var changed: Set<TreePath>?
    /// The files that hold the lines of several parents or members already.
    private var sums: Set<TreePath> = []
    private var runFolders = RunFolders()
    /// The run folders that members of the current parent have made so far.
    private var usedRunFolders: Set<TreePath> = []
    private var latestMarks: (tree: BlobDigest, marks: OutputMarks)?

    /// The length of a short task ID, as in the client's tables.
    private static let shortIDLength = 12

    init(into folder: String, options: UnpackOptions, blobs: BlobStore) {
        self.blobs = blobs
        layers = LayeredUnpacker(into: folder, options: options)
    }

    /// Unpacks parents' outputs; on a name clash, the earlier parent's file gets a suffix.
    ///
    /// - Parameters:
    ///   - given: The outputs.
    ///   - inputs: The task's own upload, which outranks the parents' unchanged ones.
    ///   - admit: May refuse a part by its size.
    /// - Returns: Whether `inputs` can be a lower layer as it is; if not, use `add(inputs:)`.
    /// - Throws: If a tree cannot be read or written, or lacks the path that is wanted.
    @discardableResult
    mutating func add(
        _ given: [ImportedFiles], above inputs: BlobDigest?, admit: (TreeProgress) throws -> Void
    ) throws -> Bool {
        var imports = given
        for index in imports.indices { try dropContinuedParts(of: &imports[index]) }
        sums = try ParentAppends(blobs: blobs).unpack(imports, above: inputs, into: layers)
        for imported in imports.reversed() {
            changed = imported.ancestors?.isEmpty == false ? [] : nil
            try add(imported, admit: admit)
            try supersedeAncestors(of: imported)
        }
        if imports.allSatisfy(\.refusesClashes), let names = layers.clashes.text {
            throw WorkInputs.Failure.task(
                "earlier steps or their members have left several results for one path, such as \(names); "
                    + "give each its own file, or take only the paths that this task needs, with --upload-from TASK:PATH"
            )
        }
        leftOut.formUnion(outdated.intersection(deferred))
        var own: Set<TreePath> = []
        if let inputs, !deferred.isEmpty || !outdated.isEmpty {
            let reader = try blobs.reader(of: inputs)
            try TreeManifest(root: inputs, from: reader).forEachEntry(from: reader) {
                if deferred.contains($0.path) || outdated.contains($0.path) { own.insert($0.path) }
            }
        }
        let deletions = try ParentDeletions(imports, blobs)
        if let inputs { deleted.own = try deletions.paths(in: inputs, blobs) }
        var gone = deleted.own
        for (tree, files) in unchanged {
            let reader = try blobs.reader(of: tree)
            let removed = try deletions.paths(in: tree, blobs).intersection(files)
            gone.formUnion(removed.subtracting(own))
            let wanted = files.subtracting(removed).filter { path in
                !own.contains(path) && !outdated.contains(path)
                    && path.database.map {
                        own.contains($0) || layers.has($0) && files.contains($0)
                    } != true
            }
            try layers.fill(with: wanted, of: TreeManifest(root: tree, from: reader), from: reader)
        }
        deleted.missing = gone.filter { !layers.has($0) }
        return own.isDisjoint(with: outdated) && deleted.own.isDisjoint(with: deleted.missing)
    }

    /// Leaves out the members of a sequence whose files a later member has too.
    private mutating func dropContinuedParts(of imported: inout ImportedFiles) throws {
        guard imported.parts.count > 1,
            let last = try imported.parts.lastIndex(where: { try marks(of: $0).isOfSequence })
        else { return }
        let earlier = try imported.parts[..<last].filter { try !marks(of: $0).isOfSequence }
        imported.parts = earlier + imported.parts[last...]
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
        let remade = try remadeFiles(in: imported.parts)
        var omitted = Set(folders).union(superseded[imported.parent] ?? [])
        // A project's .git is never downloaded, so dependent tasks do not get it either.
        if imported.ancestors != nil, path.isRoot { omitted.insert(try TreePath(".git")) }
        if path.isRoot { omitted.insert(.held) }
        usedRunFolders = []
        for part in imported.parts {
            let suffix = ".task-" + (part.firstIndex.map { "\($0)" } ?? shortID)
            if try add(
                part, below: path, omitting: omitted, yielding: remade, suffix: suffix,
                admit: admit)
            {
                hasMatch = true
            }
        }
        guard hasMatch || superseded[imported.parent]?.contains(path) == true else {
            throw WorkInputs.Failure.task(
                "\(FileTreeError.quoted(imported.path)) is not among the outputs of task "
                    + "\(imported.parent); check the path in --upload-from")
        }
        omittedMemberCount = max(omittedMemberCount, imported.omittedMemberCount)
        overwritten = overwritten ?? imported.overwritten
    }

    /// Hides ancestor tasks' versions of the paths that a parent wrote, or deleted with `--delete`.
    private mutating func supersedeAncestors(of imported: ImportedFiles) throws {
        guard var paths = changed.take() else { return }
        let wanted = try TreePath(imported.path)
        for tree in imported.deletions?.marks ?? [] {
            paths.formUnion(try blobs.marks(tree).deleted.filter(wanted.contains))
        }
        for ancestor in imported.ancestors ?? [] {
            superseded[ancestor, default: []].formUnion(paths)
        }
    }

    /// The paths that one of `parts` wrote and another only inherited from its inputs.
    private mutating func remadeFiles(in parts: [OutputPart]) throws -> Set<TreePath> {
        var (carried, remade): (Set<TreePath>, Set<TreePath>) = ([], [])
        for part in parts where parts.count > 1 { carried.formUnion(try marks(of: part).carried) }
        for part in parts where !carried.isEmpty {
            let (marks, reader) = (try marks(of: part), try blobs.reader(of: part.tree))
            try TreeManifest(root: part.tree, from: reader).forEachEntry(from: reader) {
                guard marks.isMade($0.path) else { return }
                remade.formUnion(([$0.path] + $0.path.journals).filter(carried.contains))
            }
        }
        return remade
    }

    /// Unpacks the task's own inputs, except for paths that parents' outputs already have.
    ///
    /// Skipped inputs are not kept under a new name: the user still has the originals, and a glob
    /// such as `out/*` would match the copies.
    mutating func add(inputs: BlobDigest, admit: (TreeProgress) throws -> Void) throws {
        _ = try add(
            OutputPart(tree: inputs), below: .root, omitting: deleted.own, suffix: nil, admit: admit
        )
    }

    /// Finishes unpacking, and writes the baseline for detecting changed files, if requested.
    ///
    /// - Returns: A notice for the user; often empty.
    func finish() throws -> String {
        try layers.finish()
        let clauses: [String?] = [
            omittedMemberCount == 0
                ? nil : "the parent is a retry that left out \(omittedMemberCount) of the members",
            overwritten.map { "members of one chunk had overwritten \($0)" },
            ignored.map { "the parent's checkpoint lacks the ignored \($0)" },
            layers.renamed.text.map { "files had the same name, and were kept as \($0)" },
            Self.clause(displaced: layers.displaced),
            leftOut.sorted().reduce(into: PathTally()) { $0.add($1) }.text
                .map {
                    "left out \($0), which a parent deleted when it changed the file beside it"
                },
            deleted.missing.sorted().reduce(into: PathTally()) { $0.add($1) }.text
                .map { "left out \($0), which a parent with --delete has deleted" },
            layers.excluded.text.map { "a retry replaced its failed chunk's \($0)" },
        ]
        return clauses.compactMap { $0 }.joined(separator: "; ")
    }

    /// A clause for the user's notice, listing the uploads that parent tasks' files replaced.
    static func clause(displaced: PathTally) -> String? {
        displaced.text.map { "parents' files replaced the uploaded \($0)" }
    }

    /// Joins texts into an `inputNotice`; `nil` if all are empty.
    static func notice(_ texts: [String], about files: TaskFiles) -> String? {
        let text = texts.filter { !$0.isEmpty }.joined(separator: "; ")
        let subject = files.imports.first?.ancestors == nil ? "--upload-from" : "earlier steps"
        return text.isEmpty ? nil : "\(subject): \(text)"
    }

    private mutating func add(
        _ part: OutputPart, below path: TreePath, omitting omitted: Set<TreePath> = [],
        yielding remade: Set<TreePath> = [], suffix: String?,
        admit: (TreeProgress) throws -> Void
    ) throws -> Bool {
        let reader = try blobs.reader(of: part.tree)
        let manifest = try TreeManifest(root: part.tree, from: reader)
        let replaced = try manifest.files(replacedBy: part.replacedBy) { try blobs.reader(of: $0) }
        // For a small tree, a second thread costs more than it saves.
        let isLarge = manifest.tree.sizeBytes > LargeJobLimit.smallSizeBytesMax
        let source: any BlobSource = isLarge ? ReadAhead(reader) : reader
        let marks = try marks(of: part)
        let companions = marks.deleted.filter { $0.mainFile.map(layers.has) == false }
        var (files, leftOut): (Set<TreePath>, Set<TreePath>) = ([], [])
        let own =
            part.firstIndex == nil
            ? [] : try runFolders.find(in: manifest, from: reader, below: path, where: marks.isMade)
        let separate = usedRunFolders.intersection(own)
        usedRunFolders.formUnion(own)
        var changed = self.changed.take()
        let isFound = try layers.add(
            manifest, below: path, except: replaced, omitting: omitted,
            deferring: { [outdated, sums] in
                if marks.isMade($0) { changed?.insert($0) }
                if suffix != nil, sums.contains($0) { return true }
                if outdated.contains($0) { return leftOut.insert($0).inserted }
                if remade.contains($0), marks.carried.contains($0) { return true }
                return marks.unchanged.contains($0) && files.insert($0).inserted
            }, suffix: suffix, separating: separate, from: source, admit: admit)
        self.changed = changed
        self.leftOut.formUnion(leftOut)
        outdated.formUnion(companions.filter { $0.mainFile.map(layers.has) == true })
        files.subtract(deferred)
        deferred.formUnion(files)
        if !files.isEmpty { unchanged.append((part.tree, files)) }
        return isFound
    }

    private mutating func marks(of part: OutputPart) throws -> OutputMarks {
        guard let tree = part.marks else { return OutputMarks() }
        if let latestMarks, latestMarks.tree == tree { return latestMarks.marks }
        let marks = try blobs.marks(tree)
        latestMarks = (tree, marks)
        return marks
    }
}

extension WorkFolder {
    /// The path of the file that stores `inputNotice`.
    var inputNoticeFile: String { "\(directory)/notice" }

    /// What the user must know about how parents' outputs and a checkpoint were unpacked.
    var inputNotice: String? { Files.text(inputNoticeFile) }
}
