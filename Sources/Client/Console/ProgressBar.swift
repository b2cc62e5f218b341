import Synchronization

/// Shows a transfer's progress on a terminal; any thread may report it.
package final class ProgressBar: Sendable {
    private struct State {
        var line: ProgressLine
        var rate = TransferRate()
    }

    private let state: Mutex<State>
    private let live = LiveLine()

    /// Starts a bar; call `finish` when the transfer ends.
    package init(_ label: String, totalBytes: UInt64? = nil) {
        state = Mutex(State(line: ProgressLine(label: label, totalBytes: totalBytes)))
        state.withLock { $0.rate.record(0, at: .now) }
        live.start { [weak self] in self?.text(columns: $0) ?? "" }
    }

    /// Counts more bytes as done.
    package func advance(by bytes: UInt64) { state.withLock { $0.line.doneBytes += bytes } }

    /// Sets how many bytes are done, the total, or both.
    package func update(doneBytes: UInt64? = nil, totalBytes: UInt64? = nil) {
        state.withLock {
            $0.line.doneBytes = doneBytes ?? $0.line.doneBytes
            $0.line.totalBytes = totalBytes ?? $0.line.totalBytes
        }
    }

    /// Removes the bar permanently.
    package func finish() { live.finish() }

    private func text(columns: Int) -> String {
        state.withLock { state in
            state.rate.record(state.line.doneBytes, at: .now)
            state.line.bytesPerSecond = state.rate.bytesPerSecond
            return state.line.text(columns: columns)
        }
    }
}
