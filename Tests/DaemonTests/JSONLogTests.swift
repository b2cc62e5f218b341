import Foundation
import Logging
import Model
import Synchronization
import Testing

@testable import Daemon

@Suite struct JSONLogTests {
    private static let task = "01a210d7-041f-7055-b9c0-290a894b2396"
    private static let odd = "a\"\u{301}\\\n\u{1B}[2J\u{202E}\u{85}= é"

    @Test func `each entry is one line of JSON, and users' text stays text`() throws {
        let lines = Mutex<[String]>([])
        let logger = Logger(label: "test") { _ in
            JSONLogHandler(node: "n") { line in lines.withLock { $0.append(line) } }
        }
        logger.info("\(Self.odd)", metadata: ["node": "other", "level": "forged"])
        logger.warning(
            "task \(Self.task): late", metadata: TaskID(Self.task).map(JSONLogHandler.fields))
        AuditLog(logger).write([("action", "submit"), ("name", Self.odd), ("error", nil)])
        let written = lines.withLock { $0 }
        let entries = try written.map {
            try JSONDecoder().decode([String: String].self, from: Data($0.utf8))
        }
        let expected = [
            ["level": "info", "node": "n", "message": Self.odd, "member": "other"],
            [
                "level": "warning", "node": "n", "message": "task \(Self.task): late",
                "task": Self.task,
            ],
            [
                "level": "info", "node": "n", "message": "audit", "action": "submit",
                "name": Self.odd,
            ],
        ]
        #expect(entries.map { $0.filter { $0.key != "time" } } == expected)
        #expect(entries.allSatisfy { $0["time"]?.hasSuffix("Z") == true })
        #expect(
            !written.joined().unicodeScalars.contains(
                where: "\n\u{1B}\u{202E}\u{85}".unicodeScalars.contains))
    }
}
