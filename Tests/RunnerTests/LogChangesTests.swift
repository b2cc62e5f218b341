import Model
import TestSupport
import Testing

@testable import Runner

/// Tests that a reader stops waiting for a log that never changes.
///
/// These tests fail by reaching their time limit.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct LogChangesTests {
    private let id = ContainerID(task: TaskID(Wide128(high: 1, low: 1)), token: .zero)

    @Test func `a wait ends also when its time is up before it has begun`() async throws {
        let changes = LogChanges()
        try await awaitUncancelable { [id] in
            for _ in 0..<20_000 { await changes.wait(for: id, since: 0, atMost: .zero) }
        }
    }

    @Test func `a canceled wait ends`() async throws {
        let changes = LogChanges()
        try await awaitUncancelable { [id] in
            withUnsafeCurrentTask { $0?.cancel() }
            for _ in 0..<20_000 { await changes.wait(for: id, since: 0, atMost: .seconds(1)) }
        }
    }
}
