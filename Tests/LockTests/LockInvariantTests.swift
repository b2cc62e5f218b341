import Model
import Testing

@testable import Lock

/// Each test corrupts a lock table as a bug would, in a separate process.
@Suite struct LockInvariantTests {
    private static let task = TaskID(Wide128(high: 7, low: 7))
    private static let birth = BirthDot(origin: BootID(5), sequence: 1)

    private static func held(_ index: UInt64) -> LockTable.Entry {
        .held(
            LockTable.Claim(
                token: FencingToken(generation: 1, index: index), session: SessionID(index),
                birth: birth, count: .first, isLastAttempt: false, waits: false, machine: .unknown))
    }

    private static func put(_ entries: LockTable.Entry...) {
        var table = LockTable()
        for entry in entries { table.put(entry, for: task) }
    }

    private func message(of result: ExitTest.Result?) -> String {
        String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    }

    @Test func `a second holder stops the node, and the message names the task`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            LockInvariantTests.put(LockInvariantTests.held(5), LockInvariantTests.held(6))
        }
        #expect(message(of: result).contains("a task has one holder: task \(Self.task)"))
    }

    @Test func `a token that does not rise stops the node`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            let released = LockTable.Entry.open(
                lastToken: FencingToken(generation: 1, index: 5), birth: LockInvariantTests.birth,
                next: .first, notBefore: 0)
            LockInvariantTests.put(released, LockInvariantTests.held(5))
        }
        #expect(message(of: result).contains("a task's tokens only rise"))
    }

    @Test func `a claim on a closed task stops the node`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            LockInvariantTests.put(
                .closed(TaskOutcome(kind: .canceled), nil, birth: nil), LockInvariantTests.held(5))
        }
        #expect(message(of: result).contains("the first close stands"))
    }

    @Test func `a forced generation accepts peers' reports of a task, even if they conflict`() {
        var known = LockRecovery()
        known.closes = [
            .init(task: Self.task, birth: Self.birth, token: nil, outcome: .init(kind: .canceled))
        ]
        known.attempts = [9, 3].map {
            .init(
                task: Self.task, birth: Self.birth, token: FencingToken(generation: 1, index: $0),
                session: SessionID($0), node: .none, isLive: true, waits: false,
                isLastAttempt: false)
        }
        let table = LockTable(recovering: known, generation: 2, longest: .zero, after: LockTable())
        #expect(table.entries.count == 1)
    }
}
