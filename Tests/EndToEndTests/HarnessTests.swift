import Foundation
import Synchronization
import TestSupport
import Testing

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct HarnessTests {
    private static let isCheck = ProcessInfo.processInfo.environment["MAGPIE_STRICT"] != nil

    @Test(.needsRoot, .enabled(if: isCheck, "only Scripts/check must have installed everything"))
    func `the checks skip no container for a missing program`() {
        #expect(Prerequisites.containerObstacle == nil)
    }

    @Test(.needsNode, arguments: [true, false])
    func `a test keeps its daemons' logs and names them, only if it fails`(fails: Bool) async throws
    {
        let test = try #require(Test.current)
        let seen = Seen()
        let catcher = IssueHandlingTrait.filterIssues { issue in
            seen.comments.withLock { $0 += issue.comments.map(\.rawValue) }
            return false
        }
        try await catcher.provideScope(for: test, testCase: nil) {
            try await KeptLogs.ifFailing(test) {
                let folder = try KeptLogs.begin().folder.path
                seen.folder.withLock { $0 = folder }
                try await TestCluster.run(of: 1, options: ["--no-tasks"]) { _ in #expect(!fails) }
            }
        }
        let folder = seen.folder.withLock { $0 }
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let kept = (try? FileManager.default.subpathsOfDirectory(atPath: folder)) ?? []
        let comments = seen.comments.withLock { $0 }
        #expect(kept.contains { $0.hasSuffix("/node1.log") } == fails)
        #expect(comments == (fails ? ["the daemons' logs are in \(folder)"] : []))
    }

    @Test func `a test waits until its whole share is free`() async throws {
        let slots = TestSlots(capacity: 3)
        for name in ["a", "b"] { await slots.take(1, for: name) }
        async let large: Void = slots.take(3, for: "c")
        try await eventually("the large one waits") { await slots.waiterCount == 1 }
        await slots.give(1)
        #expect(await slots.waiterCount == 1)
        await slots.give(1)
        await large
    }

    @Test func `a wait ends at its deadline, and backs off`() async {
        var lookCount = 0
        await #expect(throws: NeverHappened.self) {
            try await eventually("nothing", within: .seconds(1)) {
                lookCount += 1
                return false
            }
        }
        #expect(lookCount < 30)
    }

    private final class Seen: Sendable {
        let comments = Mutex<[String]>([])
        let folder = Mutex("")
    }
}
