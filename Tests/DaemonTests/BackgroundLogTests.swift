import Dispatch
import Logging
import Synchronization
import TestSupport
import Testing

@testable import Daemon

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct BackgroundLogTests {
    /// An output whose first write blocks until `gate` is signaled.
    private final class BlockedOutput: TextOutputStream, Sendable {
        let gate = DispatchSemaphore(value: 0)
        let lines = Mutex<[String]>([])

        func write(_ string: String) {
            if lines.withLock({ $0.isEmpty }) { _ = gate.wait(timeout: .now() + 300) }
            lines.withLock { $0.append(string) }
        }
    }

    @Test func `a blocked output blocks no logger, and dropped lines are counted`() async {
        let (output, log) = (BlockedOutput(), BackgroundLog())
        let logger = log.wrapping(
            Logger(label: "test") { StreamLogHandler(label: $0, stream: output) })
        logger.debug("below the level")
        for number in 1...BackgroundLog.waitingMax + 3 { logger.info("entry \(number)") }
        #expect(output.lines.withLock { $0.isEmpty })
        output.gate.signal()
        await log.flush()
        let lines = output.lines.withLock { $0 }
        #expect(lines.count == BackgroundLog.waitingMax + 1)
        #expect(lines.first?.hasSuffix("entry 1\n") == true)
        #expect(lines.last?.contains("dropped 3 log entries") == true)
    }
}
