package import Model

/// Finds the output files that a task modified, and those among them whose content is nevertheless
/// identical to the input.
package struct ChangedFiles {
    /// The files and links that are new, or differ in any way from the task's inputs.
    package private(set) var paths: Set<TreePath> = []
    /// The paths whose metadata changed, but whose content still equals the task's input.
    package private(set) var touched: Set<TreePath> = []
    /// Changed files that kept their size, so their content must be compared with the input's.
    private var undecided: Set<TreePath> = []
    /// The content of Git's state among those, which may be missing from the outputs.
    private var gitIdentities: [TreePath: BlobDigest] = [:]

    /// The most that is read of such a file.
    private static let gitStateSizeBytesMax = 4_096

    /// Finds the changed outputs below `top`; a file is read only if its size equals the input's.
    package init(in top: String, options: PackOptions, among isOutput: (TreePath) -> Bool) throws {
        var baseline: StampReader?
        if case .changed(let path) = options.selection { baseline = StampReader(path: path) }
        try SelectedWalk([PackSource(path: top)], options: options).run { item in
            guard item.status.kind != .folder, isOutput(item.path) else { return }
            paths.insert(item.path)
            func isAlike(_ old: FileStatus?) -> Bool {
                old?.kind == item.status.kind && old?.sizeBytes == item.status.sizeBytes
            }
            if isAlike(baseline?.stamp(of: item.path)?.status) {
                undecided.insert(item.path)
                if item.path.isGitState, item.status.kind == .file,
                    let bytes = item.folder.openFile(item.name)?.read(
                        count: Self.gitStateSizeBytesMax)
                {
                    gitIdentities[item.path] = ItemReader.identity(ofSmall: .file, bytes)
                }
            }
            if case .overlaid(let inputs, _) = options.selection,
                let old = OutputFolder.parent(of: item.path, in: inputs)?.file,
                isAlike(old.status(of: item.name)), item.hasSameContent(asNamesakeIn: old)
            {
                touched.insert(item.path)
            }
        }
    }

    /// Compares each changed file that kept its size with the task's input, and adds it to
    /// `touched` if the content is equal.
    ///
    /// The input is taken from the first tree of `inputs` that contains the path.
    package mutating func compare(
        _ outputs: BlobDigest, with inputs: [BlobDigest],
        sourceOf: (BlobDigest) throws -> any BlobSource
    ) throws {
        guard !undecided.isEmpty else { return }
        let made = try identities(in: outputs, from: sourceOf(outputs))
        for tree in inputs where !undecided.isEmpty {
            for (path, identity) in try identities(in: tree, from: sourceOf(tree)) {
                if made[path] ?? gitIdentities[path] == identity { touched.insert(path) }
                undecided.remove(path)
            }
        }
    }

    private func identities(in tree: BlobDigest, from source: any BlobSource) throws -> [TreePath:
        BlobDigest]
    {
        var (items, extents): ([FileListing.Item], [Extent]) = ([], [])
        try TreeManifest(root: tree, from: source).forEachEntry(from: source) {
            extents.append($0)
        } entry: {
            if undecided.contains($0.path) { items.append(.init(entry: $0, extents: extents)) }
            extents = []
        }
        var reader = ItemReader(source)
        return try items.reduce(into: [:]) { $0[$1.entry.path] = try reader.identity(of: $1) }
    }
}
