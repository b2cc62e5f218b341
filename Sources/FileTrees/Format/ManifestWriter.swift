import Model

/// Splits a stream of manifest records into pages, and finally writes the root blob.
///
/// Where a page ends depends on a hash of the next path, so an edit changes only the page it is on.
struct ManifestWriter {
    private let outlet: BlobOutlet
    private var page = ManifestPage()
    private var pages: [BlobDigest] = []
    private var total = TreeProgress()
    private var followsExtent = false

    /// The minimum records per page; higher in a huge tree, so that the root can list all pages.
    private var recordCountMin: Int { pages.count < TreeLimits.pageCountMax / 4 ? 64 : 640 }
    /// The mean number of records (entries or further extents) per page.
    private static let cutPeriod: UInt64 = 128

    init(outlet: BlobOutlet) {
        self.outlet = outlet
    }

    mutating func append(_ record: ManifestRecord) throws {
        if page.isFull || (page.recordCount >= recordCountMin && startsPage(record)) {
            try endPage()
        }
        page.append(record)
        switch record {
        case .entry:
            total.entryCount += 1
            followsExtent = false
        case .extent(let extent):
            total.sizeBytes += UInt64(extent.length)
            followsExtent = true
        }
    }

    mutating func finish() throws -> FileTree {
        if page.recordCount > 0 { try endPage() }
        let root = TreeManifest.content(
            pages: pages, sizeBytes: total.sizeBytes, entryCount: total.entryCount)
        return FileTree(
            digest: try outlet.put(root), sizeBytes: total.sizeBytes, entryCount: total.entryCount)
    }

    private func startsPage(_ record: ManifestRecord) -> Bool {
        switch record {
        case .entry(let entry): entry.path.stableHash % Self.cutPeriod == 0
        case .extent(let extent):
            followsExtent && UInt64(extent.blob.bytes[0]) % Self.cutPeriod == 0
        }
    }

    private mutating func endPage() throws {
        guard pages.count < TreeLimits.pageCountMax else {
            throw FileTreeError(
                .limit,
                "the list of files needs more than \(TreeLimits.pageCountMax) pages; "
                    + "use fewer files or shorter paths")
        }
        pages.append(try outlet.put(page.content))
        page = ManifestPage()
    }
}
