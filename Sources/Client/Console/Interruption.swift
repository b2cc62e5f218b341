import Dispatch
import Glibc
import Synchronization

/// Catches SIGINT, SIGTERM and SIGHUP, so that a download can stop without leaving partial files.
///
/// A second signal ends the client at once.
package final class Interruption: Sendable {
    private let caught = Atomic<Int32>(0)
    private let sources = Mutex<[any DispatchSourceSignal]>([])

    /// Creates the handler, which catches no signal until `begin`.
    package init() {}

    /// The first signal that came, if any.
    package var signal: Int32? {
        let number = caught.load(ordering: .relaxed)
        return number == 0 ? nil : number
    }

    /// Records a signal that another handler caught.
    package func note(_ signal: Int32) { caught.store(signal, ordering: .relaxed) }

    /// Catches SIGINT, SIGTERM and SIGHUP from now until the process exits.
    package func begin() {
        for number in [SIGINT] + SignalSources.ends {
            sources.withLock {
                $0.append(
                    SignalSources.begin(number) { [self] in
                        if caught.exchange(number, ordering: .relaxed) != 0 { exit(128 + number) }
                    })
            }
        }
    }
}
