import FileTrees
import Model

/// Compares an ended task's folder and outputs with its inputs.
struct MarkFinder {
    let folder: WorkFolder
    let files: TaskFiles
    let blobs: BlobStore

    /// The marks that go with the outputs, and the remarks that follow from them; blocks.
    ///
    /// - Parameters:
    ///   - outputs: What was kept of the folder.
    ///   - hidden: The folders in which an input may be missing although the task has not deleted it.
    /// - Returns: Both, of which either may be empty.
    /// - Throws: If the folder or a tree cannot be read.
    func find(for outputs: FileTree?, hidden: [TreePath]) throws -> (OutputMarks, [OutputRemark]) {
        let globs = files.downloads.isEmpty ? nil : try DownloadGlobs(files.downloads)
        var marks = OutputMarks()
        // The files, links and empty folders among the outputs.
        var kept: [TreePath: TreeEntry] = [:]
        if globs != nil, let tree = outputs?.digest {
            var previous = TreePath.root
            try forEachEntry(in: tree) {
                if previous.contains($0.path) { kept[previous] = nil }
                (kept[$0.path], previous) = ($0, $0.path)
            }
        }
        let keptFiles = kept.values.filter { $0.kind != .folder }.map(\.path)
        if let inputs = files.inputs?.digest {
            // Most members of an array change nothing, which takes no mount to see.
            if folder.inputLayers.isEmpty || !Files.names(in: folder.root).isEmpty {
                marks.deleted = try compare(&kept, hidden: hidden + folder.mountPoints)
            }
            // The others have come from parents, and are their results.
            if !kept.isEmpty {
                try forEachEntry(in: inputs) { input in
                    guard let entry = kept[input.path],
                        entry == input || entry.kind == .folder && input.kind == .folder
                    else { return }
                    marks.unchanged.insert(input.path)
                }
            }
        }
        var remarks: [OutputRemark] = []
        if globs != nil, keptFiles.allSatisfy(marks.unchanged.contains) {
            remarks.append(OutputRemark(.noResult))
        }
        let named = marks.deleted.filter { !$0.isJournal && globs?.reaches($0) != false }.sorted()
        if let text = named.reduce(into: PathTally(), { $0.add($1) }).text {
            remarks.append(OutputRemark(.deletedInputs, detail: text))
        }
        return (marks, remarks)
    }

    /// Takes the changed files out of `kept`, and returns the deleted inputs.
    private func compare(_ kept: inout [TreePath: TreeEntry], hidden: [TreePath]) throws
        -> Set<TreePath>
    {
        try folder.view { top, changes in
            if !kept.isEmpty {
                var options = PackOptions()
                options.selection = changes
                try TreePacker.forEachFile(
                    of: [PackSource(path: top)], options: folder.confined(options)
                ) { kept[$0] = nil }
            }
            let countMax = Int(TreeLimits.entryCountMax)
            let deleted = try DeletedInputs(in: top, changes: changes, countMax: countMax).paths
            return Set(deleted.filter { path in !hidden.contains { $0.contains(path) } })
        }
    }

    private func forEachEntry(in tree: BlobDigest, _ body: (TreeEntry) -> Void) throws {
        let reader = try blobs.reader(of: tree)
        try TreeManifest(root: tree, from: reader).forEachEntry(from: reader, body)
    }
}
