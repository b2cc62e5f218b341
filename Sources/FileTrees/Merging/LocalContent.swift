/// Finds extents that an earlier download left in a merge's destination, to skip fetching them.
///
/// An extent is looked for at its offset in three places: the local file, its partial download and
/// its conflict copy. A checksum must match, so neither an edit nor a crash can corrupt the result.
///
/// The client keeps no cache of blobs, which would double the size of results.
struct LocalContent {
    private let destination: MergeDestination
    private let conflictSuffix: String
    private let ledger: DownloadLedger
    private let isCanceled: () -> Bool
    private var entry: TreeEntry?
    /// The current entry's local versions, opened on first use.
    private var files: [Descriptor]?
    private var offset = 0

    init(in destination: String, options: MergeOptions) {
        self.destination = MergeDestination(destination, options.scope)
        (conflictSuffix, ledger) = (options.scope.conflictSuffix, options.records.origins.ledger)
        isCanceled = options.observer.isCanceled
    }

    /// Moves on to the next entry.
    mutating func begin(_ entry: TreeEntry) {
        (self.entry, files, offset) = (entry, nil, 0)
    }

    /// Advances past the next extent; returns its content if `isWanted` and found locally.
    mutating func read(_ extent: Extent, if isWanted: Bool = true) throws(FileTreeError)
        -> ArraySlice<UInt8>?
    {
        defer { offset += extent.length }
        guard isWanted, let entry else { return nil }
        if isCanceled() { throw .canceled }
        if files == nil { files = versions(of: entry) }
        for file in files ?? [] {
            guard let checksum = ledger.checksum(of: extent) else { break }
            guard let bytes = file.read(count: extent.length, at: offset),
                bytes.count == extent.length
            else { continue }
            if Checksum(bytes[...]).value == checksum { return bytes[...] }
        }
        return nil
    }

    /// Records verified content's checksum for later downloads.
    func note(_ bytes: ArraySlice<UInt8>, as extent: Extent) {
        ledger.add(extent, checksum: Checksum(bytes).value)
    }

    private func versions(of entry: TreeEntry) -> [Descriptor] {
        let path = destination.localPath(ofFile: entry.path)
        let start = path.lastIndex(of: .slash).map { $0 + 1 } ?? 0
        let partial = Array(path[..<start]) + PartialFile.name(for: Array(path[start...]))
        return [partial, path, path + conflictSuffix.utf8].compactMap {
            let (name, folder) = (FileName($0), Descriptor.workingDirectory)
            return folder.status(of: name, follows: true)?.kind == .file
                ? folder.openFile(name, follows: true) : nil
        }
    }
}
