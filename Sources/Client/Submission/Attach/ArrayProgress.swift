import Console
import ControlAPI

/// The text of an array's progress bar: `[=====>    ] 303/1000, 3 failed, 12 running, 0:41 left`.
struct ArrayProgress {
    private var view: ArrayProgressView?
    /// When an array member was first seen running.
    private var start: ContinuousClock.Instant?
    /// When the array is expected to finish, extrapolated from its average rate when a member last
    /// finished.
    private var expectedEnd: ContinuousClock.Instant?

    /// Columns reserved for the figures after `done/total`, so that the bar does not resize.
    private static let figuresColumns = 42

    mutating func update(_ new: ArrayProgressView, at now: ContinuousClock.Instant) {
        defer { view = new }
        guard let start else {
            if new.counts[.queued] != new.members { self.start = now }
            return
        }
        guard new.endedCount > view?.endedCount ?? 0 else { return }
        expectedEnd = start + (now - start) * (Double(new.members) / Double(new.endedCount))
    }

    /// The line for a terminal of this width.
    func text(columns: Int, at now: ContinuousClock.Instant) -> String {
        guard let view else { return "" }
        let counts = view.counts
        let failed = counts[.failed] + counts[.lost]
        let running = counts[.running] + counts[.claimed]
        var figures = ["\(view.endedCount)/\(view.members)"]
        if failed > 0 { figures.append("\(failed) failed") }
        if view.endedCount < view.members {
            figures.append(running == 0 && view.endedCount == 0 ? "queued" : "\(running) running")
            if view.stopReason != nil {
                figures.append("stopping")
            } else if let expectedEnd,
                let left = ProgressLine.timeLeft((expectedEnd - now) / .seconds(1))
            {
                figures.append(left)
            }
        }
        return ProgressLine.text(
            label: nil, fraction: Double(view.endedCount) / Double(max(view.members, 1)),
            figures: figures.joined(separator: ", "),
            figuresColumns: Self.figuresColumns + 2 * "\(view.members)".count, columns: columns)
    }
}
