package import Foundation
import Synchronization
package import Testing

/// The daemons' logs of one test.
///
/// They are kept if the test fails, and each recorded issue names their folder.
package final class KeptLogs: Sendable {
    @TaskLocal private static var current: KeptLogs?

    private static let top =
        ProcessInfo.processInfo.environment["MAGPIE_TEST_LOGS"].map { URL(fileURLWithPath: $0) }
        ?? URL(fileURLWithPath: #filePath + "/../../../../.build/test-logs").standardized

    /// The folder in which a failed test's daemon logs are kept.
    package let folder: URL
    private let hasDaemons = Atomic(false)
    private let hasFailed = Atomic(false)

    private init(of test: Test) {
        let file = test.sourceLocation.fileName.prefix { $0 != "." }
        folder = Self.top.appendingPathComponent(
            "\(file)-\(test.sourceLocation.line)-\(UUID().uuidString.prefix(8))")
    }

    /// Returns the logs of the running test, which is about to start daemons.
    package static func begin() throws -> KeptLogs {
        let logs = try #require(current, "give the suite the trait .sharesCore or .needsCore")
        logs.hasDaemons.store(true, ordering: .relaxed)
        return logs
    }

    /// Runs a test, and afterwards removes its copied logs unless it has recorded an issue.
    package static func ifFailing(_ test: Test, _ body: @Sendable () async throws -> Void)
        async throws
    {
        let logs = KeptLogs(of: test)
        try await $current.withValue(logs) {
            try await IssueHandlingTrait.compactMapIssues { logs.name(in: $0) }
                .provideScope(for: test, testCase: nil, performing: body)
        }
        guard !logs.hasFailed.load(ordering: .relaxed) else { return }
        try? FileManager.default.removeItem(at: logs.folder)
    }

    /// Copies the `.log` files of a folder that is about to be removed.
    package func copy(from source: URL) {
        let manager = FileManager.default
        let target = folder.appendingPathComponent(source.lastPathComponent)
        for name in (try? manager.contentsOfDirectory(atPath: source.path)) ?? []
        where name.hasSuffix(".log") {
            do {
                try manager.createDirectory(at: target, withIntermediateDirectories: true)
                try manager.copyItem(
                    at: source.appendingPathComponent(name).resolvingSymlinksInPath(),
                    to: target.appendingPathComponent(name))
            } catch {
                print("could not keep \(name) in \(target.path): \(error)")
            }
        }
    }

    private func name(in issue: Issue) -> Issue {
        guard hasDaemons.load(ordering: .relaxed) else { return issue }
        hasFailed.store(true, ordering: .relaxed)
        var issue = issue
        issue.comments.insert("the daemons' logs are in \(folder.path)", at: 0)
        return issue
    }
}
