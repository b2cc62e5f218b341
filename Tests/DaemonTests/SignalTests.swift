import Glibc
import TestSupport
import Testing

@testable import Daemon

@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30))) struct SignalTests {
    /// A daemon that was told to end in the moment in which it became ready went on for ever.
    @Test func `a signal that comes as soon as it is caught is not lost`() async throws {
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
