package import Model

/// Lists one folder of a tree, or reads one file, fetching only the blobs that this needs.
///
/// Entries are sorted across pages, so a path is found by binary search. The tree was validated when
/// it was stored, and `fetch` returns only blobs that match their digests.
package struct TreeBrowser: Sendable {
    /// Returns a blob's stored bytes.
    package typealias Fetch = @Sendable (BlobDigest) async throws -> [UInt8]

    private let pages: [BlobDigest]
    private let fetch: Fetch
    /// The current page's number; `records` are its unread records.
    private var page = -1
    private var records: ArraySlice<ManifestRecord> = []

    /// Opens a tree at its first entry.
    package init(root: BlobDigest, fetch: @escaping Fetch) async throws {
        pages = try TreeManifest(rootBlob: try await fetch(root)).pages
        self.fetch = fetch
    }

    /// Advances to the entry at `path`; `nil` if the tree has none.
    ///
    /// Read a file's content with `nextContent` afterwards. The browser only moves forward.
    package mutating func find(_ path: TreePath) async throws -> TreeEntry? {
        guard let entry = try await nextEntry(where: { $0 >= path }), entry.path == path else {
            return nil
        }
        var rest = self
        return try await rest.sized(entry)
    }

    /// Up to `limit` direct children of a folder, starting after the child called `name`.
    package mutating func entries(
        in folder: TreePath, after name: [UInt8]?, limit: Int
    ) async throws -> [TreeEntry] {
        var last = name.map { folder.appending($0[...]) }
        var found: [TreeEntry] = []
        while found.count < limit {
            let entry = try await nextEntry { path in
                last.map { path > $0 && !$0.contains(path) } ?? (path > folder)
            }
            guard let entry, folder.contains(entry.path) else { break }
            found.append(try await sized(entry))
            last = entry.path
        }
        return found
    }

    /// The next piece of the file that was found last, at most 4 MiB; `nil` at its end.
    package mutating func nextContent() async throws -> ArraySlice<UInt8>? {
        guard let extent = try await nextExtent() else { return nil }
        let stored = try await fetch(extent.blob)
        let content = try BlobCodec().decode(stored)
        guard content.count == extent.blobSizeBytes else {
            throw FileTreeError.damaged("blob \(extent.blob.short) has the wrong size")
        }
        return content.dropFirst(extent.offset).prefix(extent.length)
    }

    private mutating func sized(_ entry: TreeEntry) async throws -> TreeEntry {
        var entry = entry
        while let extent = try await nextExtent() { entry.sizeBytes += UInt64(extent.length) }
        return entry
    }

    private mutating func nextExtent() async throws -> Extent? {
        if records.isEmpty, page + 1 < pages.count {
            (page, records) = (page + 1, try await load(page + 1))
        }
        guard case .extent(let extent) = records.first else { return nil }
        records.removeFirst()
        return extent
    }

    /// Consumes and returns the first entry whose path satisfies `isReached`; once true,
    /// `isReached` must be true for all later paths.
    private mutating func nextEntry(where isReached: (TreePath) -> Bool) async throws -> TreeEntry?
    {
        func isWanted(_ record: ManifestRecord) -> Bool {
            if case .entry(let entry) = record { isReached(entry.path) } else { false }
        }
        records = records.drop { !isWanted($0) }
        var (low, high) = (page + 1, records.isEmpty ? pages.count : page + 1)
        if records.isEmpty { page = pages.count }
        // Binary-search the manifest pages, starting with the next one, which is the likeliest.
        var probe = low
        while low < high {
            // Skip pages in the middle of a large file: they have no entry to compare.
            var (number, loaded) = (probe, try await load(probe))
            while number + 1 < high, !loaded.contains(where: \.isEntry) {
                (number, loaded) = (number + 1, try await load(number + 1))
            }
            let rest = loaded.drop { !isWanted($0) }
            if !rest.isEmpty { (page, records) = (number, rest) }
            if rest.isEmpty, loaded.contains(where: \.isEntry) {
                low = number + 1
            } else {
                high = probe
            }
            probe = (low + high) / 2
        }
        guard case .entry(let entry) = records.popFirst() else { return nil }
        return entry
    }

    private func load(_ number: Int) async throws -> ArraySlice<ManifestRecord> {
        let stored = try await fetch(pages[number])
        return try ManifestPage.records(inBlob: stored, codec: BlobCodec())[...]
    }
}

extension ManifestRecord {
    fileprivate var isEntry: Bool { if case .entry = self { true } else { false } }
}
