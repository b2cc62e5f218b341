import Glibc

/// Finds the inputs that a task has removed from its folder; it reads no file and follows no link.
package struct DeletedInputs {
    /// The topmost deleted paths, in order; an input that was replaced does not count.
    package private(set) var paths: [TreePath] = []

    /// The default limit on deleted paths.
    package static let countMax = 262_144

    private let countMax: Int

    /// Finds the inputs deleted from the task's folder `top`, using the stamps or overlay in
    /// `changes`.
    ///
    /// - Throws: `FileTreeError` if a folder cannot be read, or deletions exceed `countMax`.
    package init(in top: String, changes: PackSelection, countMax: Int = DeletedInputs.countMax)
        throws(FileTreeError)
    {
        self.countMax = countMax
        let folder = try OutputFolder.destination(top).file
        switch changes {
        case .changed(let baseline): try compare(folder, with: StampReader(path: baseline))
        case .overlaid(let inputs, let upper):
            try compare(
                folder, at: .root, with: OutputFolder.destination(inputs).file,
                upper: OutputFolder.destination(upper).file)
        case .all, .matching, .below: break
        }
        paths.sort()
    }

    private mutating func compare(_ top: Descriptor, with baseline: StampReader)
        throws(FileTreeError)
    {
        var folders = [(path: TreePath.root, file: top)]
        while let input = baseline.next() {
            while !folders[folders.count - 1].path.contains(input.path) { folders.removeLast() }
            let (parent, name) = (folders[folders.count - 1], FileName(input.path.name))
            // Skip entries below a deleted folder.
            guard parent.path == input.path.parent else { continue }
            guard parent.file.status(of: name) != nil else {
                guard errno == ENOENT else { throw .system("read", "\(input.path)") }
                try add(input.path)
                continue
            }
            if input.status.kind == .folder, let inner = parent.file.enterFolder(name) {
                folders.append((input.path, inner))
            }
        }
    }

    /// Finds deleted inputs; in an overlay, recurses only into folders that the `upper` layer has.
    private mutating func compare(
        _ folder: Descriptor, at path: TreePath, with inputs: Descriptor, upper: Descriptor?
    ) throws(FileTreeError) {
        var (before, now) = (try Self.names(in: inputs, path), try Self.names(in: folder, path))
        var present = now.next()
        while let name = before.next() {
            while present?.lexicographicallyPrecedes(name) == true { present = now.next() }
            guard present == name else {
                try add(path.appending(name))
                continue
            }
            let changed = upper?.openFolder(FileName(name))
            guard upper == nil || changed != nil, let old = inputs.openFolder(FileName(name)),
                let new = folder.openFolder(FileName(name))
            else { continue }
            try compare(
                new, at: path.appending(name), with: old,
                upper: changed?.has(OverlayChanges.redirect) == false ? changed : nil)
        }
    }

    private static func names(in folder: Descriptor, _ path: TreePath) throws(FileTreeError)
        -> FolderListing
    {
        guard let listing = FolderListing(folder, countMax: Int(TreeLimits.entryCountMax)) else {
            throw .system("read", "\(path)")
        }
        guard listing.count <= TreeLimits.entryCountMax else {
            throw .tooManyEntries(max: TreeLimits.entryCountMax, at: "\(path)")
        }
        return listing
    }

    private mutating func add(_ path: TreePath) throws(FileTreeError) {
        guard paths.count < countMax else {
            throw FileTreeError(.limit, "more than \(countMax) inputs were deleted one by one")
        }
        paths.append(path)
    }
}
