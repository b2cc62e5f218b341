/// Checks the rules that hold between a manifest's records.
///
/// Paths ascend strictly, every entry's parent is a folder of the tree, only files have extents, and
/// the totals are those of the root. So there are no duplicates, and nothing is below a link.
struct ManifestValidator {
    private var bytesLeft: UInt64
    private var entriesLeft: UInt64
    private var previous = TreePath.root
    private var isInFile = false
    private var folders: [TreePath] = []

    init(sizeBytes: UInt64, entryCount: UInt64) {
        bytesLeft = sizeBytes
        entriesLeft = entryCount
    }

    mutating func check(_ record: ManifestRecord) throws(FileTreeError) {
        switch record {
        case .entry(let entry):
            try check(entry)
        case .extent(let extent):
            try checkIsInFile()
            try count(TreeProgress(sizeBytes: UInt64(extent.length)))
        }
    }

    /// Validates a manifest page against earlier pages; `PageSummary` checks within a page.
    mutating func check(_ page: PageSummary) throws(FileTreeError) {
        if page.continuesFile { try checkIsInFile() }
        var rest = page.size
        if let first = page.first {
            try check(first)
            rest.entryCount -= 1
        }
        try count(rest)
        if let last = page.last { assume(last) }
    }

    /// Resumes validation after `entry`, assuming that it is valid and its parents are folders.
    mutating func assume(_ entry: TreeEntry) {
        let lowest = entry.kind == .folder ? entry.path : entry.path.parent
        folders = sequence(first: lowest, next: \.parent).prefix { !$0.isRoot }.reversed()
        (previous, isInFile) = (entry.path, entry.kind == .file)
    }

    func finish() throws(FileTreeError) {
        guard bytesLeft == 0, entriesLeft == 0 else {
            throw .damaged("it is smaller than it states")
        }
    }

    private func checkIsInFile() throws(FileTreeError) {
        guard isInFile else { throw .damaged("it has content that belongs to no file") }
    }

    private mutating func count(_ size: TreeProgress) throws(FileTreeError) {
        guard size.sizeBytes <= bytesLeft else { throw .damaged("it is larger than it states") }
        guard size.entryCount <= entriesLeft else {
            throw .damaged("it has more entries than it states")
        }
        bytesLeft -= size.sizeBytes
        entriesLeft -= size.entryCount
    }

    private mutating func check(_ entry: TreeEntry) throws(FileTreeError) {
        var name: String { FileTreeError.quoted(entry.path.description) }
        try count(TreeProgress(entryCount: 1))
        guard previous < entry.path else { throw .damaged("\(name) is repeated or out of order") }
        while folders.last?.contains(entry.path) == false { folders.removeLast() }
        guard entry.path.nameStart == folders.last.map({ $0.bytes.count + 1 }) ?? 0 else {
            throw .damaged("the parent of \(name) is not a folder")
        }
        if entry.kind == .folder { folders.append(entry.path) }
        previous = entry.path
        isInFile = entry.kind == .file
    }
}
