package import Model

/// Packs the array members' input texts (entries) into a tree, laid out as `ArrayEntries` says.
///
/// Equal entries give an equal tree. After an error of the sink the packer cannot be used again.
package final class ArrayEntryPacker {
    /// How many entries were added; the first has index 1.
    package private(set) var count = 0

    private let outlet: BlobOutlet
    private let builder: TreeBuilder
    /// The file that is being written, and its content that is not stored yet.
    private var path = TreePath.root
    private var content: [UInt8] = []

    /// A large file is stored in pieces of about this size.
    private static let pieceSizeBytes = 1 << 20

    /// Starts an empty tree.
    package init(into sink: some BlobSink) {
        outlet = BlobOutlet(sink)
        builder = TreeBuilder(outlet: outlet, cache: nil)
    }

    deinit { outlet.abandon() }

    /// Adds the next entry; blocks while the sink is busy.
    ///
    /// - Throws: `FileTreeError` for an entry that cannot be a program argument; it is not added.
    package func add(_ entry: some Collection<UInt8>) throws {
        try check(entry)
        if count.isMultiple(of: ArrayEntries.pageSize) {
            try storeContent()
            path = TreePath(entriesPage: count / ArrayEntries.pageSize)
            try builder.add(TreeEntry(path: path, kind: .file, mode: 0o644, modifiedNanoseconds: 0))
        }
        content.append(contentsOf: entry)
        content.append(0)
        count += 1
        if content.count >= Self.pieceSizeBytes { try storeContent() }
    }

    /// Stores the remaining entries, and returns the tree once the sink has its root blob.
    package func finish() throws -> FileTree {
        try storeContent()
        return try builder.finish()
    }

    private func check(_ entry: some Collection<UInt8>) throws(FileTreeError) {
        guard count < MemberIndices.countMax else {
            throw FileTreeError(
                .limit,
                "too many entries: an array has at most \(MemberIndices.countMax); split the list")
        }
        guard entry.count <= ArrayEntries.sizeBytesMax else {
            throw FileTreeError(
                .limit,
                "entry \(count + 1) is longer than \(ArrayEntries.sizeBytesMax) bytes; put its "
                    + "data into a file, and list the file's name")
        }
        guard !entry.contains(0) else {
            throw FileTreeError(
                .invalidPath, "entry \(count + 1) contains a NUL byte, which no argument can hold")
        }
    }

    private func storeContent() throws {
        guard !content.isEmpty else { return }
        try content.withUnsafeBytes {
            if $0.count <= TreeBuilder.packedSizeBytesMax {
                try builder.addToPack($0, path: path)
            } else {
                try builder.addBlob($0)
            }
        }
        content.removeAll(keepingCapacity: true)
    }
}

extension TreePath {
    /// The path of the file that holds this page of an array's entries; pages count from 0.
    init(entriesPage page: Int) {
        self.init(unchecked: Array(ArrayEntries.file(ofPage: page).utf8))
    }
}
