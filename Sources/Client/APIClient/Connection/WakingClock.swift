import NIOCore
import NIOPosix
import Synchronization

/// A clock that excludes the time in which the machine slept or the process was stopped.
///
/// No kernel clock excludes a paused virtual machine, so this clock is read periodically, and skips
/// long gaps between readings.
package struct WakingClock {
    private var last: ContinuousClock.Instant
    private var total = Duration.zero

    /// The longest gap between two clock readings that counts as elapsed time.
    static let gapMax: Duration = .seconds(2)

    private static let shared = Mutex(WakingClock(at: .now))
    private static let reader = MultiThreadedEventLoopGroup.singleton.next().scheduleRepeatedTask(
        initialDelay: TimeAmount(gapMax / 2), delay: TimeAmount(gapMax / 2)
    ) { _ in _ = shared.withLock { $0.read(at: .now) } }

    /// The time since the clock's first reading, excluding sleep and suspension.
    package static var now: Duration {
        withExtendedLifetime(reader) { shared.withLock { $0.read(at: .now) } }
    }

    init(at start: ContinuousClock.Instant) { last = start }

    mutating func read(at instant: ContinuousClock.Instant) -> Duration {
        total += min(instant - last, Self.gapMax)
        last = instant
        return total
    }
}
