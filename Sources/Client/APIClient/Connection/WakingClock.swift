import NIOCore
import NIOPosix
import Synchronization

/// Counts the time in which this process could act: not while its machine slept, or it was stopped.
///
/// No clock of the kernel leaves out a paused virtual machine, so this one is read all the time, and
/// skips the gaps between readings.
package struct WakingClock {
    private var last: ContinuousClock.Instant
    private var total = Duration.zero

    /// How much of the time between two readings counts.
    static let gapMax: Duration = .seconds(2)

    private static let shared = Mutex(WakingClock(at: .now))
    private static let reader = MultiThreadedEventLoopGroup.singleton.next().scheduleRepeatedTask(
        initialDelay: TimeAmount(gapMax / 2), delay: TimeAmount(gapMax / 2)
    ) { _ in _ = shared.withLock { $0.read(at: .now) } }

    /// The waking time since this was first read.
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
