import Logging
import Synchronization
import Testing

@testable import Daemon

@Suite struct EscapingLogHandlerTests {
    private final class Capture: TextOutputStream, Sendable {
        let text = Mutex("")

        func write(_ string: String) { text.withLock { $0 += string } }
    }

    @Test func `an entry is one line without control characters`() {
        let capture = Capture()
        var logger = Logger(label: "test") {
            EscapingLogHandler(StreamLogHandler(label: $0, stream: capture))
        }
        logger[metadataKey: "node"] = "a\rb"
        logger.info("c\n\u{1B}[2J", metadata: ["task": "d\u{202E}"])
        let text = capture.text.withLock { $0 }
        for part in [#"node=a\rb"#, #"c\n\x1b[2J"#, #"task=d\u202e"#] {
            #expect(text.contains(part), "\(text)")
        }
    }
}
