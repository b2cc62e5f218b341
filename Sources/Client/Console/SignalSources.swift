package import Dispatch
import Glibc

/// Signals that call back instead of ending the client.
package enum SignalSources {
    /// Those by which others end the client: SIGTERM and SIGHUP.
    ///
    /// Who was started with one of them ignored, as by `nohup`, does not hear it.
    package static var ends: [Int32] {
        [SIGTERM, SIGHUP].filter { number in
            var present = sigaction()
            sigaction(number, nil, &present)
            let handler = present.__sigaction_handler.sa_handler
            return unsafeBitCast(handler, to: Int.self) != unsafeBitCast(SIG_IGN, to: Int.self)
        }
    }

    /// Calls back for each signal; once this returns, none does what it does by default.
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
