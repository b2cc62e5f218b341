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
            guard isInFile else { throw .damaged("it has content that belongs to no file") }
            guard extent.length <= bytesLeft else { throw .damaged("it is larger than it states") }
            bytesLeft -= UInt64(extent.length)
        }
    }

    func finish() throws(FileTreeError) {
        guard bytesLeft == 0, entriesLeft == 0 else {
            throw .damaged("it is smaller than it states")
        }
    }

    private mutating func check(_ entry: TreeEntry) throws(FileTreeError) {
        var name: String { FileTreeError.quoted(entry.path.description) }
        guard entriesLeft > 0 else { throw .damaged("it has more entries than it states") }
        guard previous < entry.path else { throw .damaged("\(name) is repeated or out of order") }
        while folders.last?.contains(entry.path) == false { folders.removeLast() }
        guard entry.path.nameStart == folders.last.map({ $0.bytes.count + 1 }) ?? 0 else {
            throw .damaged("the parent of \(name) is not a folder")
        }
        if entry.kind == .folder { folders.append(entry.path) }
        entriesLeft -= 1
        previous = entry.path
        isInFile = entry.kind == .file
    }
}
