import Dispatch
import Glibc

/// Notices SIGINT, SIGTERM and SIGHUP during a wait, whatever else handles them.
///
/// A signal that has had a handler never ends the process again, even after that is canceled.
package final class SignalWatch {
    private let start = ContinuousClock.now
    private let sources: [any DispatchSourceSignal]

    private static let signals = [SIGINT, SIGTERM, SIGHUP]

    /// Begins to watch; a signal that has never had a handler keeps its default action.
    package init() {
        sources = Self.signals.filter(SignalSources.isCaught).map { SignalSources.begin($0) {} }
    }

    deinit { for source in sources { source.cancel() } }

    /// A signal that asks the wait to end, and since when it has.
    ///
    /// An earlier SIGTERM or SIGHUP counts too. An earlier Ctrl-C does not, since a program may
    /// have handled it.
    package var arrival: (signal: Int32, time: ContinuousClock.Instant)? {
        Self.signals.compactMap { signal -> (Int32, ContinuousClock.Instant)? in
            guard let time = SignalSources.lastArrival(of: signal) else { return nil }
            return signal == SIGINT && time < start ? nil : (signal, max(time, start))
        }.min { $0.1 < $1.1 }
    }
}
