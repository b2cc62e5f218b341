package import Model

/// Turns a tree into local files.
///
/// Every entry is created relative to an open folder, and no link of a tree is followed, so a tree
/// cannot escape the destination.
package enum TreeUnpacker {
    /// Unpacks a tree into an existing folder in which none of its top-level names exist yet.
    ///
    /// After an error the folder holds some of the entries, but no partial file.
    package static func unpack(
        _ root: BlobDigest, from source: some BlobSource, into folder: String,
        options: UnpackOptions = UnpackOptions()
    ) throws {
        var reader =
            try options.delta.map { TreeReader($0, source: source) }
            ?? TreeReader(TreeManifest(root: root, from: source), source: source)
        var meter = ProgressMeter(report: options.progress, isCanceled: options.isCanceled)
        let writer = try FreshWriter(folder: folder, options: options)
        var isWritten = options.delta?.isWritten.makeIterator()
        try reader.read { _ in
            isWritten?.next() ?? true
        } body: { piece in
            try meter.add(piece)
            try writer.write(piece)
            return true
        }
        try writer.finish()
    }

    /// The data blobs that `merge` is likely to ask for, in order.
    package static func blobs(
        toMerge manifest: TreeManifest, from source: some BlobSource, into destination: String,
        options: MergeOptions
    ) throws -> [BlobDigest] {
        var reader = TreeReader(
            manifest, source: source, local: LocalContent(in: destination, options: options))
        return try reader.blobsToFetch {
            options.scope.subpath.contains($0.path) && !options.scope.isExcluded($0.path)
        }
    }

    /// Merges a tree into a user's folder, which is created if it is missing.
    ///
    /// Each file appears atomically. No local content is lost, and no locally changed file is
    /// replaced. If the disk fills up, the versions that are kept for `undo` make way.
    @discardableResult
    package static func merge(
        _ root: BlobDigest, from source: some BlobSource, into destination: String,
        options: MergeOptions = MergeOptions()
    ) throws -> MergeResult {
        let manifest = try TreeManifest(root: root, from: source)
        while true {
            do {
                return try merge(manifest, from: source, into: destination, options: options)
            } catch let error as FileTreeError where error.code == .noSpace {
                guard options.records.journal.makeRoom(in: destination) else { throw error }
            }
        }
    }

    private static func merge(
        _ manifest: TreeManifest, from source: some BlobSource, into destination: String,
        options: MergeOptions
    ) throws -> MergeResult {
        let writer = MergeWriter(destination: destination, options: options)
        let removed = try writer.removedHere(in: manifest, from: source)
        var reader = TreeReader(
            manifest, source: source, local: LocalContent(in: destination, options: options))
        var meter = ProgressMeter(
            report: options.observer.progress, isCanceled: options.observer.isCanceled)
        defer {
            options.records.origins.save()
            if let path = writer.partialPath { options.observer.note(.partial(path)) }
        }
        var excluded: TreePath?
        var excludedCount = 0
        try reader.read { entry in
            guard
                options.scope.subpath.contains(entry.path)
                    || options.scope.journals.contains(entry.path),
                !removed.contains(entry.path)
            else { return false }
            if excluded?.contains(entry.path) != true {
                guard options.scope.isExcluded(entry.path) || writer.leavesUntouched(entry) else {
                    return true
                }
                excluded = entry.path
            }
            excludedCount += 1
            return false
        } body: { piece in
            try meter.add(piece)
            try writer.write(piece)
            return true
        }
        guard
            options.scope.subpath.isRoot || meter.total.entryCount > 0
                || excludedCount + removed.count > 0
        else {
            let name = FileTreeError.quoted(options.scope.subpath.description)
            throw FileTreeError(.notFound, "\(name) is not among the task's files")
        }
        var result = try writer.finish()
        result.excludedCount = excludedCount
        result.sizeBytes = meter.total.sizeBytes
        return result
    }
}

extension ProgressMeter {
    mutating func add(_ piece: TreeReader.Piece) throws {
        switch piece {
        case .entry: try add(entries: 1)
        case .content(let bytes, _): try add(bytes: bytes.count)
        }
    }
}
