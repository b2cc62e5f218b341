import Synchronization

/// Carries progress and cancellation between a pull's thread and its caller.
package final class PullMonitor: Sendable {
    /// What a pull reports.
    package enum Event: Hashable, Sendable {
        /// The bytes downloaded so far; the total is `nil` when unknown.
        case progress(doneBytes: UInt64, totalBytes: UInt64?)
        /// A step failed for a transient reason, and retry `number` of `count` follows.
        case retry(number: Int, count: Int, cause: String)
    }

    let report: @Sendable (Event) -> Void
    private let canceled = Atomic(false)

    /// Makes a monitor; `report` is called on the pull's thread and must not block.
    package init(report: @escaping @Sendable (Event) -> Void = { _ in }) { self.report = report }

    /// Ends the pull within a fraction of a second, unless the download is complete.
    package func cancel() { canceled.store(true, ordering: .relaxed) }

    /// Throws once the pull is canceled.
    func check() throws(ImageError) {
        guard canceled.load(ordering: .relaxed) else { return }
        throw ImageError(.failed, "the pull was canceled")
    }
}
