package import Model

/// Whether a container is frozen, as last reported by the runner.
package struct PauseState: Sendable {
    /// A failure this soon after a pause is blamed on the pause: clocks kept running, so the
    /// program's own timeouts fire, and its connections may be gone.
    static let aftermath: Duration = .seconds(60)

    /// When the container was frozen; `nil` while it runs.
    package private(set) var since: Instant?
    /// Whether the runner has yet to answer a `resume`.
    private(set) var isResuming = false
    /// When the container was last thawed.
    private var resumed: WallTime?
    /// When a user last sent a terminating signal; a frozen program receives it when it is thawed.
    private var interrupted: WallTime?
    private var isInterruptPending = false
    /// The signals that count as terminating: SIGHUP, SIGINT, SIGQUIT, SIGKILL and SIGTERM.
    private static let interrupts: Set<Int32> = [1, 2, 3, 9, 15]

    init(resumed: WallTime? = nil) { self.resumed = resumed }

    /// Whether the container is frozen, with no thaw in progress.
    var isFrozen: Bool { since != nil && !isResuming }

    /// Notes that a thaw was requested.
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

    /// Records a user's signal, if it is a terminating one.
    mutating func note(signal: Int32, at now: WallTime) {
        guard Self.interrupts.contains(signal) else { return }
        (interrupted, isInterruptPending) = (now, since != nil)
    }

    /// Whether a user's signal, rather than a pause, is blamed for a program's exit at `time`.
    package func wasInterrupted(before time: WallTime?) -> Bool {
        guard let interrupted else { return false }
        return time.map { $0 - interrupted < Self.aftermath } ?? true
    }

    /// Whether the container is frozen, or was thawed less than `span` before `time`.
    func wasPaused(within span: Duration, of time: WallTime) -> Bool {
        since != nil || resumed.map { time - $0 < span } ?? false
    }
}

extension Allocation {
    /// Whether the container gets frozen when the node's lease ends.
    package var pauses: Bool { spec.onPartition == .pause }

    /// Whether a pause may have caused the program's end.
    func wasDisturbed(by now: WallTime) -> Bool {
        let end = min(ended ?? now, now)
        return pause.wasPaused(within: PauseState.aftermath, of: end)
            && !pause.wasInterrupted(before: end)
    }

    /// Whether a program that is being stopped was paused during its grace period, and is owed more
    /// time.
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
