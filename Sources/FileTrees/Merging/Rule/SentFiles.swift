/// The files that a task was sent, which are read from the cluster only if a rule asks for them.
package final class SentFiles {
    private let open: () throws -> (listing: FileListing, source: any BlobSource)
    private lazy var inputs = try? open()

    /// Reads the inputs through `open`, on first use.
    package init(_ open: @escaping () throws -> (listing: FileListing, source: any BlobSource)) {
        self.open = open
    }

    /// Whether each of `files` is the file that was sent at `path`, followed by more.
    func isExtended(at path: TreePath, by files: [LocalFile]) -> Bool {
        let opened = files.compactMap { $0.folder.file.openFile(FileName($0.name)) }
        guard let (listing, source) = inputs, let item = listing.items[path],
            item.entry.kind == .file,
            opened.count(where: { $0.status?.sizeBytes ?? 0 > item.entry.sizeBytes }) == files.count
        else { return false }
        var (reader, offset) = (ItemReader(source), UInt64(0))
        return item.extents.allSatisfy { extent in
            defer { offset += UInt64(extent.length) }
            guard let bytes = try? reader.content(of: .init(entry: item.entry, extents: [extent]))
            else { return false }
            return opened.allSatisfy { $0.holds(bytes[...], at: offset) }
        }
    }
}
