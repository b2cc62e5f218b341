import Glibc
import TestSupport
import Testing

@testable import Daemon

@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30))) struct SignalTests {
    /// Regression: a daemon that was signaled just as it became ready never exited.
    @Test func `a signal right after the handler is installed is not lost`() async throws {
        for _ in 0..<200 {
            let signals = await Signals.caught([SIGUSR2])
            kill(getpid(), SIGUSR2)
            await signals.wait()
            try Task.checkCancellation()
        }
    }

    @Test func `the wait ends without a signal, too`() async {
        let signals = await Signals.caught([SIGUSR2])
        signals.end()
        await signals.wait()
    }
}
