/// Walks sources, yields the selected entries and their parent folders, and enforces tree limits.
final class SelectedWalk {
    private(set) var skipped: [TreePath] = []
    private(set) var skippedCount = 0
    private(set) var total = TreeProgress()

    private let walk: MergedWalk
    private let options: PackOptions
    private var baseline: StampReader?
    private var changes: OverlayChanges?
    /// Visited folders that are held back until an entry below them is selected.
    private var undecided: [WalkItem] = []

    private static let skippedCountMax = 20

    init(_ sources: [PackSource], options: PackOptions) throws(FileTreeError) {
        if case .overlaid(let inputs, let upper) = options.selection {
            changes = try OverlayChanges(inputs: inputs, upper: upper)
        }
        walk = try MergedWalk(sources, isUntrusted: options.isUntrusted, changes: changes)
        self.options = options
        if case .changed(let path) = options.selection { baseline = StampReader(path: path) }
    }

    func run(_ body: (WalkItem) throws -> Void) throws {
        try walk.run { item in
            guard !options.isCanceled() else { throw FileTreeError.canceled }
            while undecided.last?.path.contains(item.path) == false { undecided.removeLast() }
            var decision = selection(of: item)
            if decision != .skip, let filter = options.filter {
                decision = max(decision, filter(item.path, item.status))
            }
            if decision == .skip || (decision == .descend && item.status.kind != .folder) {
                return false
            }
            guard item.status.kind != nil else {
                if skipped.count < Self.skippedCountMax { skipped.append(item.path) }
                skippedCount += 1
                return false
            }
            try checkPath(of: item)
            undecided.append(item)
            if decision == .include {
                for item in undecided {
                    try count(item)
                    try body(item)
                }
                undecided.removeAll(keepingCapacity: true)
            }
            return true
        }
    }

    private func selection(of item: WalkItem) -> PackDecision {
        if options.wholePaths.contains(where: { $0.contains(item.path) }) { return .include }
        switch options.selection {
        case .all:
            return .include
        case .matching(let globs):
            return globs.decision(on: item.path, isFolder: item.status.kind == .folder)
        case .below(let path):
            if path.contains(item.path) { return .include }
            return item.path.contains(path) ? .descend : .skip
        case .overlaid:
            return changes?.decision(on: item) ?? .include
        case .changed:
            guard let before = baseline?.stamp(of: item.path)?.status else { return .include }
            // Ignore a folder's times: its entries are compared one by one.
            if before.kind == .folder, item.status.kind == .folder {
                return before.mode == item.status.mode ? .descend : .include
            }
            return before == item.status ? .skip : .include
        }
    }

    private func checkPath(of item: WalkItem) throws(FileTreeError) {
        guard TreePath.isValid(item.path.bytes) else {
            throw FileTreeError(
                .limit,
                "a path exceeds the limit of \(TreeLimits.pathSizeBytesMax) bytes or "
                    + "\(TreeLimits.depthMax) levels: \(FileTreeError.quoted(item.localPath))")
        }
    }

    private func count(_ item: WalkItem) throws(FileTreeError) {
        let entryCountMax = min(options.entryCountMax, TreeLimits.dataEntryCountMax)
        let sizeBytesMax = min(options.sizeBytesMax, TreeLimits.dataSizeBytesMax)
        total.entryCount += 1
        if item.status.kind == .file { total.sizeBytes += item.status.sizeBytes }
        guard total.entryCount <= entryCountMax else {
            throw .tooManyEntries(max: entryCountMax, at: item.localPath)
        }
        guard total.sizeBytes <= sizeBytesMax else {
            throw FileTreeError(
                .limit,
                "the files are too large: the limit of \(Self.text(bytes: sizeBytesMax)) is reached "
                    + "at \(FileTreeError.quoted(item.localPath)); leave some out")
        }
    }

    private static func text(bytes: UInt64) -> String {
        for (shift, unit) in [(40, "TiB"), (30, "GiB"), (20, "MiB")]
        where bytes >> shift >= 10 || (bytes > 0 && bytes.trailingZeroBitCount >= shift) {
            return "\(bytes >> shift) \(unit)"
        }
        return "\(bytes) bytes"
    }
}
