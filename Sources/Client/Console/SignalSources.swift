package import Dispatch
import Glibc
import Synchronization

/// Installs signal handlers that call a closure.
package enum SignalSources {
    /// The signals that have had a handler, and when each arrived last.
    private static let history = Mutex<
        (caught: Set<Int32>, arrivals: [Int32: ContinuousClock.Instant])
    >(([], [:]))

    /// The termination signals to handle: SIGTERM and SIGHUP.
    ///
    /// A signal that is already ignored, as under `nohup`, is left out.
    package static var ends: [Int32] {
        [SIGTERM, SIGHUP].filter { number in
            var present = sigaction()
            sigaction(number, nil, &present)
            let handler = present.__sigaction_handler.sa_handler
            return unsafeBitCast(handler, to: Int.self) != unsafeBitCast(SIG_IGN, to: Int.self)
        }
    }

    /// Calls `handler` each time signal `number` arrives; the signal's default action is disabled
    /// before this returns.
    package static func begin(
        _ number: Int32, _ handler: @escaping @Sendable () -> Void
    ) -> any DispatchSourceSignal {
        let caught = DispatchSemaphore(value: 0)
        let source = DispatchSource.makeSignalSource(signal: number, queue: .global())
        history.withLock { _ = $0.caught.insert(number) }
        source.setEventHandler {
            history.withLock { $0.arrivals[number] = .now }
            handler()
        }
        source.setRegistrationHandler { caught.signal() }
        source.resume()
        caught.wait()
        return source
    }

    static func isCaught(_ number: Int32) -> Bool {
        history.withLock { $0.caught.contains(number) }
    }

    static func lastArrival(of number: Int32) -> ContinuousClock.Instant? {
        history.withLock { $0.arrivals[number] }
    }
}
