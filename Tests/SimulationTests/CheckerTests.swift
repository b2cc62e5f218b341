import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

@testable import Reports

/// Feeds each of the simulator's safety checks a violation that it must detect.
@Suite struct CheckerTests {
    private let task = TaskID(Wide128(high: 0, low: 1))

    private func token(_ index: UInt64) -> FencingToken {
        FencingToken(generation: 1, index: index)
    }

    private func container(_ index: UInt64) -> ContainerID {
        ContainerID(task: task, token: token(index))
    }

    private func status(
        _ state: TaskState, restart: RestartPolicy = .onNodeLoss, exit: Int32? = 0
    ) -> TaskStatus {
        var spec = TaskSpec(command: ["exit", "0"])
        spec.restart = restart
        return TaskStatus(
            id: task, state: state, spec: spec, exit: exit.map { ExitStatus(code: $0) }, attempt: 1,
            isCancelRequested: false, isUnconfirmed: false, submitted: WallTime(milliseconds: 0),
            reason: "")
    }

    @Test(
        .slow, arguments: [(5, 5, true), (5, 4, true), (5, 6, false)] as [(UInt64, UInt64, Bool)])
    func `a token that does not rise is noticed`(first: UInt64, second: UInt64, isCaught: Bool) {
        var checker = Checker()
        checker.granted(task, token(first), to: "n1", at: 0)
        checker.granted(task, token(second), to: "n2", at: 1)
        #expect((checker.violation != nil) == isCaught)
    }

    @Test(.slow) func `a container of a token that its node was not granted is noticed`() {
        var checker = Checker()
        checker.granted(task, token(1), to: "n1", at: 0)
        checker.created(container(1), on: "n1", at: 1)
        #expect(checker.violation == nil)
        var other = checker
        other.created(container(1), on: "n2", at: 2)
        #expect(other.violation != nil)
        checker.created(container(2), on: "n1", at: 3)
        #expect(checker.violation != nil)
    }

    @Test(.slow) func `a record that is dropped before its acknowledged task has ended is noticed`()
    {
        var checker = Checker()
        checker.dropped(task, isAcknowledged: false, by: "n1", at: 0)
        #expect(checker.violation == nil)
        var other = checker
        other.dropped(task, isAcknowledged: true, by: "n1", at: 1)
        #expect(other.violation != nil)
        checker.saw(status(.canceled), wasCancelRequested: true, by: "n1", at: 1)
        checker.dropped(task, isAcknowledged: true, by: "n1", at: 2)
        #expect(checker.violation == nil)
    }

    @Test(.slow) func `two copies at a time are noticed, one after the other is fine`() {
        var checker = Checker()
        checker.started(container(1), on: "n1", at: 0)
        checker.ended(container(1), exit: ExitStatus(code: 1), on: "n1")
        checker.started(container(2), on: "n2", at: 5)
        #expect(checker.violation == nil)
        checker.started(container(3), on: "n3", at: 6)
        #expect(checker.violation?.time == 6)
    }

    @Test func `a copy on a suspended machine does not count until it resumes`() {
        var checker = Checker()
        checker.started(container(1), on: "n1", at: 0)
        checker.suspended(container(1), on: "n1")
        checker.started(container(2), on: "n2", at: 1)
        #expect(checker.violation == nil)
        checker.started(container(1), on: "n1", at: 2, isOver: true)
        #expect(checker.violation == nil)
        checker.started(container(1), on: "n1", at: 3)
        #expect(checker.violation != nil)
    }

    @Test(.slow) func `tables that differ at one index are noticed`() {
        var checker = Checker()
        checker.applied(8, 111, by: "n1", at: 0)
        checker.applied(16, 222, by: "n1", at: 1)
        checker.applied(8, 111, by: "n2", at: 2)
        #expect(checker.violation == nil)
        checker.applied(16, 333, by: "n2", at: 3)
        #expect(checker.violation != nil)
    }

    @Test(
        .slow, arguments: [(7, 9, false), (8, 9, true), (7, 10, true)] as [(UInt64, UInt64, Bool)])
    func `a committed entry that differs between nodes or over time is noticed`(
        term: UInt64, print: UInt64, isCaught: Bool
    ) {
        var checker = Checker()
        checker.committed(token(4), term: 7, print: 9, by: "n1", at: 0)
        checker.committed(token(5), term: 7, print: 3, by: "n1", at: 1)
        checker.committed(token(4), term: term, print: print, by: "n2", at: 2)
        #expect((checker.violation != nil) == isCaught)
        var own = Checker()
        own.committed(token(4), term: 7, print: 9, by: "n1", at: 0)
        own.committed(token(4), term: term, print: print, by: "n1", at: 3)
        #expect((own.violation != nil) == isCaught)
    }

    @Test(.slow) func `a start under an earlier token, or one more than is allowed, is noticed`() {
        func run(_ tokens: [UInt64], attemptsMax: Int?) -> Violation? {
            var checker = Checker()
            for (time, index) in tokens.enumerated() {
                checker.started(
                    container(index), on: "n\(index)", at: Int64(time), attemptsMax: attemptsMax)
                checker.ended(container(index), exit: nil, on: "n\(index)")
            }
            return checker.violation
        }
        #expect(run([1, 2], attemptsMax: nil) == nil)
        #expect(run([2, 1], attemptsMax: nil) != nil)
        #expect(run([1, 1], attemptsMax: 1) == nil)
        #expect(run([1, 2], attemptsMax: 1) != nil)
        #expect(run([1, 2], attemptsMax: 2) == nil)
    }

    @Test(.slow) func `a collected task that is back is noticed`() {
        var checker = Checker()
        checker.granted(task, token(1), to: "n1", at: 0)
        checker.collected(task, by: "n1")
        checker.wrote(task, by: "n2", at: 1)
        #expect(checker.violation == nil)
        var restored = checker
        restored.forgets("n1")
        restored.wrote(task, by: "n1", at: 2)
        #expect(restored.violation == nil)
        var other = checker
        other.created(container(1), on: "n1", at: 2)
        #expect(other.violation != nil)
        checker.wrote(task, by: "n1", at: 2)
        #expect(checker.violation != nil)
    }

    @Test(.slow) func `an end that changes is noticed`() {
        var checker = Checker()
        checker.started(container(1), on: "n1", at: 0)
        checker.ended(container(1), exit: ExitStatus(code: 0), on: "n1")
        checker.saw(status(.complete), wasCancelRequested: true, by: "n1", at: 1)
        checker.saw(status(.complete), wasCancelRequested: true, by: "n2", at: 2)
        #expect(checker.violation == nil)
        checker.saw(status(.canceled), wasCancelRequested: true, by: "n3", at: 3)
        #expect(checker.violation != nil)
    }

    struct Lie: Sendable, CustomTestStringConvertible {
        var state: TaskState
        var restart: RestartPolicy = .onNodeLoss
        var wasCancelRequested = false
        var isLie: Bool
        var testDescription: String { "\(state) \(restart) \(wasCancelRequested)" }
    }

    @Test(
        .slow,
        arguments: [
            Lie(state: .complete, isLie: true),
            Lie(state: .canceled, isLie: true),
            Lie(state: .canceled, wasCancelRequested: true, isLie: false),
            Lie(state: .lost, isLie: true),
            Lie(state: .lost, restart: .never, isLie: false),
            Lie(state: .failed, isLie: true),
            Lie(state: .running, isLie: false),
        ])
    func `an impossible final state is noticed`(row: Lie) {
        var checker = Checker()
        checker.saw(
            status(row.state, restart: row.restart), wasCancelRequested: row.wasCancelRequested,
            by: "n1", at: 0)
        #expect((checker.violation != nil) == row.isLie)
    }

    struct Exit: Sendable, CustomTestStringConvertible {
        var state = TaskState.failed
        var command = ["exit", "3"]
        var ran: Int32?
        var told: Int32?
        var timeout: Duration?
        var cause: EndCause?
        var isLie: Bool
        var testDescription: String {
            "\(state) \(command) ran \(ran ?? -1) told \(told ?? -1) \(cause?.text ?? "")"
        }
    }

    @Test(
        .slow,
        arguments: [
            Exit(ran: 3, told: 3, isLie: false),
            Exit(ran: 3, told: 4, isLie: true),
            Exit(ran: 3, told: nil, isLie: true),
            Exit(ran: nil, told: 3, isLie: true),
            Exit(ran: 0, told: 0, isLie: true),
            Exit(ran: 0, told: 0, timeout: .seconds(1), isLie: false),
            Exit(command: ["missing"], ran: nil, told: 127, isLie: false),
            Exit(command: ["missing"], ran: nil, told: 1, isLie: true),
            Exit(state: .complete, ran: 0, told: 0, isLie: false),
            Exit(state: .complete, ran: 0, told: 3, isLie: true),
            Exit(ran: 143, told: 143, timeout: .seconds(1), cause: .timedOut, isLie: false),
            Exit(ran: 0, told: 0, timeout: .seconds(1), cause: .timedOut, isLie: false),
            Exit(state: .complete, ran: 0, told: 0, cause: .timedOut, isLie: true),
            Exit(ran: 143, told: 143, cause: .canceled, isLie: true),
            Exit(ran: 143, told: 143, cause: .handedBack, isLie: true),
            Exit(ran: 137, told: 137, cause: .forfeited, isLie: true),
        ])
    func `an exit code that no attempt had is noticed`(row: Exit) {
        var checker = Checker()
        checker.started(container(1), on: "n1", at: 0)
        let exit = row.ran.map { ExitStatus(code: $0) }
        checker.ended(container(1), exit: exit, because: row.cause, on: "n1")
        var told = status(row.state, exit: row.told)
        told.spec.command = row.command
        told.spec.timeout = row.timeout
        checker.saw(told, wasCancelRequested: false, by: "n1", at: 1)
        #expect((checker.violation != nil) == row.isLie)
    }

    @Test func `only the first violation is kept`() {
        var checker = Checker()
        checker.fail("first", at: 1_500_000)
        checker.fail("second", at: 2)
        #expect(checker.violation?.description == "first (at 0.001500 s)")
    }
}
