package import Model

/// How much of a tree has been handled.
package struct TreeProgress: Hashable, Sendable {
    /// The uncompressed size of the files so far, including those found in the upload cache.
    package var sizeBytes: UInt64 = 0
    /// The number of files, folders and links.
    package var entryCount: UInt64 = 0

    /// Creates a progress count, which is zero by default.
    package init(entryCount: UInt64 = 0, sizeBytes: UInt64 = 0) {
        (self.entryCount, self.sizeBytes) = (entryCount, sizeBytes)
    }

    /// The totals of a whole tree.
    package init(_ tree: FileTree) {
        (sizeBytes, entryCount) = (tree.sizeBytes, tree.entryCount)
    }
}

/// Counts entries and bytes, reports them, and stops the work when the caller cancels.
struct ProgressMeter {
    private(set) var total = TreeProgress()
    private let report: (TreeProgress) -> Void
    private let isCanceled: () -> Bool

    init(report: @escaping (TreeProgress) -> Void, isCanceled: @escaping () -> Bool) {
        self.report = report
        self.isCanceled = isCanceled
    }

    mutating func add(entries: UInt64 = 0, bytes: Int = 0) throws(FileTreeError) {
        guard !isCanceled() else { throw .canceled }
        total.entryCount += entries
        total.sizeBytes += UInt64(bytes)
        report(total)
    }
}
