package import Dispatch
import Glibc

/// Installs signal handlers that call a closure.
package enum SignalSources {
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
        source.setEventHandler(handler: handler)
        source.setRegistrationHandler { caught.signal() }
        source.resume()
        caught.wait()
        return source
    }
}
