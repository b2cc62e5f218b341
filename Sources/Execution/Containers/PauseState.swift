package import Model

/// Whether a container is frozen, as far as the runner has told.
package struct PauseState: Sendable {
    /// A failure within this time after a pause is put down to it: clocks have run on meanwhile, so
    /// the program's own time limits fire, and its connections may be gone.
    static let aftermath: Duration = .seconds(60)

    /// Since when it is frozen; `nil` while it runs.
    package private(set) var since: Instant?
    /// Whether the runner has yet to answer a `resume`.
    private(set) var isResuming = false
    /// When it was last thawed.
    private var resumed: WallTime?
    /// When a user's signal to end last reached it; a frozen program gets it with the thaw.
    private var interrupted: WallTime?
    private var isInterruptPending = false
    /// SIGHUP, SIGINT, SIGQUIT, SIGKILL and SIGTERM.
    private static let interrupts: Set<Int32> = [1, 2, 3, 9, 15]

    init(resumed: WallTime? = nil) { self.resumed = resumed }

    /// Whether it runs nothing until the runner is told otherwise.
    var isFrozen: Bool { since != nil && !isResuming }

    /// The runner is told to thaw it.
    mutating func resume() { isResuming = true }

    mutating func learn(_ news: PauseNews, at now: WallTime) {
        switch news {
        case .frozen(let start): since = start
        case .resumed:
            if isInterruptPending { (interrupted, isInterruptPending) = (now, false) }
            (since, isResuming, resumed) = (nil, false, now)
        case .refused: isResuming = false
        }
    }

    /// A user sends the program a signal.
    mutating func note(signal: Int32, at now: WallTime) {
        guard Self.interrupts.contains(signal) else { return }
        (interrupted, isInterruptPending) = (now, since != nil)
    }

    /// Whether an end at this time is the user's doing, rather than that of a pause.
    package func wasInterrupted(before time: WallTime?) -> Bool {
        guard let interrupted else { return false }
        return time.map { $0 - interrupted < Self.aftermath } ?? true
    }

    /// Whether it is frozen, or was thawed less than `span` before this time.
    func wasPaused(within span: Duration, of time: WallTime) -> Bool {
        since != nil || resumed.map { time - $0 < span } ?? false
    }
}

extension Allocation {
    /// Whether it is frozen when the node's lease ends.
    package var pauses: Bool { spec.onPartition == .pause }

    /// Whether the pause may be what has ended it.
    func wasDisturbed(by now: WallTime) -> Bool {
        let end = min(ended ?? now, now)
        return pause.wasPaused(within: PauseState.aftermath, of: end)
            && !pause.wasInterrupted(before: end)
    }

    /// Whether it was asked to save and end, and a pause has taken some of its time for that.
    func isOwedGrace(at now: WallTime) -> Bool {
        ([.drained, .ranksEnded, .timedOut].contains(endCause) || endCause?.preemptor != nil)
            && pause.wasPaused(within: spec.grace, of: now)
    }

    /// On a node that cannot freeze containers, a task that would pause is killed instead.
    mutating func killInsteadOfPausing() {
        guard pauses else { return }
        (claim.spec.onPartition, lacksFreezer) = (.rerun, true)
    }
}
