import FileTrees
import Model

/// Compares an ended task's folder and outputs with its inputs.
struct MarkFinder {
    let folder: WorkFolder
    let files: TaskFiles
    let blobs: BlobStore

    /// Computes the outputs' marks, and the resulting remarks for the user; blocks the thread.
    ///
    /// - Parameters:
    ///   - outputs: The stored outputs.
    ///   - hidden: The folders in which an input may be missing although the task has not deleted it.
    /// - Returns: The marks and remarks; either may be empty.
    /// - Throws: If the folder or a tree cannot be read.
    func find(for outputs: FileTree?, hidden: [TreePath]) throws -> (OutputMarks, [OutputRemark]) {
        let globs = files.downloads.isEmpty ? nil : try DownloadGlobs(files.downloads)
        var marks = OutputMarks()
        // The files, links and empty folders among the outputs.
        var kept: [TreePath: TreeEntry] = [:]
        if let tree = outputs?.digest {
            var previous = TreePath.root
            try forEachEntry(in: tree) {
                if previous.contains($0.path) { kept[previous] = nil }
                (kept[$0.path], previous) = ($0, $0.path)
            }
        }
        let keptFiles = kept.values.filter { $0.kind != .folder }.map(\.path)
        var remarks: [OutputRemark] = []
        if files.inputs != nil || !files.imports.isEmpty {
            var same = kept
            // Skip the mount if nothing changed, as is usual for an array's members.
            if folder.inputLayers.isEmpty || !Files.names(in: folder.root).isEmpty {
                marks = try compare(&same, of: outputs, hidden: hidden + folder.mountPoints)
            }
            try sort(
                globs == nil ? same.filter { $1.kind != .folder } : same, of: kept, into: &marks)
            Self.markDatabases(among: kept, in: &marks)
            if globs == nil, Self.changesHistory(marks.git, among: keptFiles.filter(marks.isMade)) {
                remarks.append(OutputRemark(.commit))
            }
            if outputs != nil { marks.git.formUnion(parentsGitChanges()) }
        }
        if globs != nil, keptFiles.allSatisfy(marks.unchanged.contains) {
            remarks.append(OutputRemark(.noResult))
        }
        let named = marks.deleted.filter { !$0.isJournal && globs?.reaches($0) != false }.sorted()
        if let text = named.reduce(into: PathTally(), { $0.add($1) }).text {
            remarks.append(OutputRemark(.deletedInputs, detail: text))
        }
        return (marks, remarks)
    }

    /// Removes the files that the task changed from `same`, and returns output marks for the inputs
    /// that it deleted or touched.
    private func compare(
        _ same: inout [TreePath: TreeEntry], of outputs: FileTree?, hidden: [TreePath]
    ) throws -> OutputMarks {
        try folder.view { top, changes in
            var marks = OutputMarks()
            if let outputs {
                var options = PackOptions()
                options.selection = changes
                var changed = try ChangedFiles(in: top, options: folder.confined(options)) {
                    same[$0] != nil || $0.isGitState || $0.isPackedRefs
                }
                let parents = files.imports.reversed().flatMap(\.parts).map(\.tree)
                try changed.compare(
                    outputs.digest, with: parents + [files.inputs?.digest].compactMap { $0 }
                ) {
                    try blobs.reader(of: $0)
                }
                marks.git = try gitChanges(among: changed, in: top)
                marks.carried = changed.touched.filter { same[$0] != nil }
                if marks.carried.count <= OutputMarks.rewrittenMax {
                    marks.rewritten = marks.carried
                }
                for path in changed.paths { same[path] = nil }
            }
            guard files.inputs != nil else { return marks }
            let countMax = Int(TreeLimits.entryCountMax)
            let deleted = try DeletedInputs(in: top, changes: changes, countMax: countMax).paths
            marks.deleted = Set(deleted.filter { path in !hidden.contains { $0.contains(path) } })
            return marks
        }
    }

    /// Marks each output that the task did not modify as either an unchanged upload or a file
    /// inherited from a parent task.
    ///
    /// An uploaded journal or index file counts as deleted if a parent's outputs displaced it.
    private func sort(
        _ same: [TreePath: TreeEntry], of kept: [TreePath: TreeEntry], into marks: inout OutputMarks
    ) throws {
        let mayLackInputs = !kept.isEmpty && !files.imports.isEmpty && folder.inputLayers.isEmpty
        if let inputs = files.inputs?.digest, mayLackInputs || !same.isEmpty {
            try forEachEntry(in: inputs) { input in
                if let entry = same[input.path],
                    entry == input || entry.kind == .folder && input.kind == .folder
                {
                    marks.unchanged.insert(input.path)
                } else if mayLackInputs, let main = input.path.mainFile, kept[main] != nil,
                    !input.path.exists(in: folder.root)
                {
                    marks.deleted.insert(input.path)
                }
            }
        }
        for (path, entry) in same where entry.kind != .folder && !marks.unchanged.contains(path) {
            marks.carried.insert(path)
        }
    }

    /// The files by which the task has changed Git's `HEAD`, a branch or the stash.
    private func gitChanges(among changed: ChangedFiles, in top: String) throws -> Set<TreePath> {
        let written = changed.paths.subtracting(changed.touched)
        let (loose, packed) = (written.filter(\.isGitState), written.filter(\.isPackedRefs))
        guard loose.isEmpty, !packed.isEmpty, let inputs = files.inputs?.digest else {
            return loose
        }
        var references = try PackedRefs(sentIn: inputs, from: blobs.reader(of: inputs))
        return try packed.filter { try references.hasMoves(at: $0, in: top) }
    }

    /// Whether a task has made a tag or these `changes` to Git's state, and not merely an empty repository.
    private static func changesHistory(_ changes: Set<TreePath>, among made: [TreePath]) -> Bool {
        func hasFile(_ start: String) -> Bool {
            made.contains { $0.bytes.starts(with: start.utf8) }
        }
        guard hasFile(".git/objects/") || !hasFile(".git/description") else { return false }
        return !changes.isEmpty || hasFile(".git/refs/tags/")
    }

    /// What the task's parents have changed in Git's state; it has started from the files that they left.
    private func parentsGitChanges() -> [TreePath] {
        let trees = Set(files.imports.flatMap { $0.parts.prefix(1) }.compactMap(\.marks))
        return trees.flatMap { (try? OutputMarks($0, from: blobs.reader(of: $0)))?.git ?? [] }
    }

    /// Marks a database and all its journals as written if any has new data, else as unwritten.
    private static func markDatabases(
        among kept: [TreePath: TreeEntry], in marks: inout OutputMarks
    ) {
        for database in Set(kept.keys.compactMap(\.database)) {
            let set = ([database] + database.journals).compactMap { kept[$0] }
            let made = set.filter { marks.isMade($0.path) }
            if made.contains(where: {
                $0.path == database || $0.path.holdsRows(sizeBytes: $0.sizeBytes)
            }) {
                marks.unchanged.subtract(set.map(\.path))
                marks.carried.subtract(set.map(\.path))
                marks.rewritten.subtract(set.map(\.path))
            } else {
                marks.carried.formUnion(made.map(\.path))
            }
        }
    }

    private func forEachEntry(in tree: BlobDigest, _ body: (TreeEntry) -> Void) throws {
        let reader = try blobs.reader(of: tree)
        try TreeManifest(root: tree, from: reader).forEachEntry(from: reader, body)
    }
}
