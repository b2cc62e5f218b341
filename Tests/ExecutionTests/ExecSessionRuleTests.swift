import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Exec sessions, at the node that the client is connected to.
@Suite struct ExecSessionRuleTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63))
    private static let program = ExecSessionTarget.program(ExecProgram(command: ["ls"]))

    private func running() throws -> (rig: NodeRig, id: ContainerID) {
        var rig = try NodeRig()
        let made = rig.submit(TaskSpec(command: ["true"]), id: Self.task)
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        return (rig, id)
    }

    @Test func `an exec session goes to the task's container, and has its own key`() throws {
        var (rig, id) = try running()
        let first = rig.ask(.openExecSession(Self.task, Self.program))
        let second = rig.ask(.openExecSession(Self.task, .input))
        let execAnswered = rig.execAnswered
        #expect(execAnswered.count == 2 && execAnswered.allSatisfy { $0.container == id })
        #expect(
            execAnswered[0].command == .open(Self.program)
                && execAnswered[1].command == .open(.input))
        #expect(execAnswered[0].key != execAnswered[1].key)
        #expect(rig.replies[first] == nil)
        rig.step(.execAnswered(execAnswered[0].id, .opened(inputAt: 0)))
        guard case .execSession(let execSession, .opened(inputAt: 0))? = rig.replies[first] else {
            Issue.record("it must be answered")
            return
        }
        let read = rig.ask(.execSession(execSession, .read(from: 0, waitAtMost: .seconds(10))))
        let last = try #require(rig.execAnswered.last)
        #expect(last.key == execAnswered[0].key && last.container == id)
        rig.step(.execAnswered(last.id, .output([], next: 0, end: .exited(3))))
        guard case .execSession(_, .output([], next: 0, end: .exited(3)))? = rig.replies[read]
        else {
            Issue.record("it must be answered")
            return
        }
        #expect(rig.replies[second] == nil)
    }

    @Test func `exec is refused for a task that is not running`() throws {
        var (rig, id) = try running()
        let unknown = rig.ask(.openExecSession(TaskID(Wide128(high: 1, low: 1)), Self.program))
        #expect(rig.refusal(of: unknown)?.code == .notFound)
        let empty = rig.ask(.openExecSession(Self.task, .program(ExecProgram(command: []))))
        #expect(rig.refusal(of: empty)?.code == .invalid)
        rig.step(.container(id, .exited(ExitStatus(code: 0))))
        let late = rig.ask(.openExecSession(Self.task, Self.program))
        #expect(rig.refusal(of: late)?.code == .conflict)
        #expect(rig.execAnswered.isEmpty)
    }

    @Test func `an unanswered command is refused after its timeout`() throws {
        var (rig, id) = try running()
        let execSession = ExecSessionHandle(number: 1, container: id, holder: rig.node.id)
        let open = rig.ask(.openExecSession(Self.task, Self.program))
        let read = rig.ask(.execSession(execSession, .read(from: 0, waitAtMost: .seconds(10))))
        rig.run(for: .seconds(4))
        #expect(rig.refusal(of: open)?.code == .unavailable)
        #expect(rig.replies[read] == nil)
        rig.run(for: .seconds(10))
        #expect(rig.refusal(of: read)?.code == .unavailable)
        // A late answer is ignored.
        rig.step(.execAnswered(try #require(rig.execAnswered.last).id, .done))
    }

    @Test func `pending commands are accepted up to their limit, and no more`() throws {
        var (rig, id) = try running()
        let execSession = ExecSessionHandle(number: 1, container: id, holder: rig.node.id)
        for _ in 0..<TaskQueries.execsMax { _ = rig.ask(.execSession(execSession, .close)) }
        let one = rig.ask(.execSession(execSession, .close))
        #expect(rig.refusal(of: one)?.code == .overloaded)
        #expect(rig.execAnswered.count == TaskQueries.execsMax)
    }

    @Test func `exec session messages round-trip`() throws {
        let container = ContainerID(
            task: Self.task, token: FencingToken(generation: 1, index: 2))
        let query = PeerMessage.execQuery(
            ExecQueryID(5), container, number: 6, .write([1], at: 2, isEnd: true))
        guard
            case .execQuery(let id, container, number: 6, .write([1], at: 2, isEnd: true)) =
                try PeerMessage(decoding: query.encoded)
        else {
            Issue.record("another message")
            return
        }
        #expect(id == ExecQueryID(5))
        let answer = PeerMessage.execAnswer(ExecQueryID(5), .taken(upTo: 9))
        guard case .execAnswer(id, .taken(upTo: 9)) = try PeerMessage(decoding: answer.encoded)
        else {
            Issue.record("another message")
            return
        }
    }
}
