/// The files that a task was sent, which are read from the cluster only if a rule asks for them.
package final class SentFiles {
    private let open: () throws -> (listing: FileListing, source: any BlobSource)
    private lazy var inputs = try? open()
    /// It has the latest blob, which the next member's version is likely to need again.
    private var reader: ItemReader?

    /// Reads the inputs through `open`, on first use.
    package init(_ open: @escaping () throws -> (listing: FileListing, source: any BlobSource)) {
        self.open = open
    }

    /// The size of the file that was sent at `path`, if the local version begins with it, and the incoming one adds to it.
    func size(at path: TreePath, extendedBy incoming: IncomingEntry) -> UInt64? {
        guard let item = inputs?.listing.items[path],
            item.entry.kind == .file, (try? incoming.new.writeMatched()) != nil
        else { return nil }
        let opened = [incoming.target, incoming.temporary].compactMap {
            $0.folder.file.openFile(FileName($0.name))
        }
        let sizes = opened.compactMap(\.status?.sizeBytes)
        guard sizes.count == 2, sizes[0] >= item.entry.sizeBytes, sizes[1] > item.entry.sizeBytes
        else { return nil }
        return begins(opened, with: item) ? item.entry.sizeBytes : nil
    }

    /// Whether a local file has the content and the mode of the one that was sent at `path`.
    func has(_ local: LocalFile, at path: TreePath) -> Bool {
        guard let item = inputs?.listing.items[path], item.entry.kind == .file,
            let opened = local.folder.file.openFile(FileName(local.name)),
            let status = opened.status, status.sizeBytes == item.entry.sizeBytes,
            status.mode & 0o777 == item.entry.mode & 0o777
        else { return false }
        return begins([opened], with: item)
    }

    private func begins(_ opened: [Descriptor], with item: FileListing.Item) -> Bool {
        guard let source = inputs?.source else { return false }
        var offset: UInt64 = 0
        return item.extents.allSatisfy { extent in
            defer { offset += UInt64(extent.length) }
            if reader == nil { reader = ItemReader(source) }
            guard let bytes = try? reader?.content(of: .init(entry: item.entry, extents: [extent]))
            else { return false }
            return opened.allSatisfy { $0.holds(bytes[...], at: offset) }
        }
    }
}
