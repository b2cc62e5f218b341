import AsyncHTTPClient
import ControlAPI
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import Submission

/// What the client does when its node disappears silently.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct LossTests {
    @Test func `TCP connections get the options that detect a lost peer`() async throws {
        let configuration = try HTTPClients.configuration(.authorities(nil))
        let prepare = try #require(configuration.http1_1ConnectionDebugInitializer)
        let group = MultiThreadedEventLoopGroup.singleton
        let server = try await ServerBootstrap(group: group).bind(host: "127.0.0.1", port: 0).get()
        let address = try #require(server.localAddress)
        let channel = try await ClientBootstrap(group: group).connect(to: address).get()
        try await prepare(channel).get()
        for (option, value) in HTTPClients.lossOptions {
            #expect(try await channel.getOption(option).get() == value, "\(option)")
        }
        try await channel.close()
        try await server.close()
    }

    @Test func `a press of Ctrl-C is passed on, cancels, or leaves the task alone`() {
        var presses = SignalForwarder.Presses()
        let start = ContinuousClock.now
        let meanings = [0, 1_000, 1_999].map { presses.next(at: start + .milliseconds($0)) }
        #expect(meanings == [.passOn, .passOn, .cancel])
        presses.cutOff = start + .seconds(20)
        let later = [21, 29, 30].map { presses.next(at: start + .seconds($0)) }
        #expect(later == [.leave, .leave, .passOn])
    }

    @Test func `once the task is canceled, Ctrl-C ends the client`() {
        var presses = SignalForwarder.Presses()
        let start = ContinuousClock.now
        #expect(presses.next(at: start) == .passOn)
        #expect(presses.next(at: start + .milliseconds(1)) == .cancel)
        presses.isCanceled = true
        #expect(presses.next(at: start + .seconds(60)) == .leave)
    }

    @Test func `a slow node gets one cancel, and 5 s to confirm it before Ctrl-C exits`() {
        var presses = SignalForwarder.Presses()
        let start = ContinuousClock.now
        let sent = [0, 1].map { presses.beginCancel(at: start + .milliseconds($0)) }
        #expect(sent == [true, false])
        let meanings = [20, 40, 4_999, 5_000].map { presses.next(at: start + .milliseconds($0)) }
        #expect(meanings == [.wait, .wait, .wait, .leave])
        presses.isCanceled = true
        #expect(presses.next(at: start + .seconds(1)) == .leave)
    }

    @Test func `a majority that is away for a moment does not end the client`() {
        let start = ContinuousClock.now
        func ends(_ looks: [(second: Int, prospect: StopAuthority)]) -> [Int] {
            var patience = StopDeadline(at: start)
            return looks.filter { patience.isOver($0.prospect, at: start + .seconds($0.second)) }
                .map(\.second)
        }
        #expect(ends([(1, .nobody), (5, .nobody), (6, .nobody)]) == [6])
        #expect(ends([(4, .nobody), (5, .lock), (10, .nobody), (11, .nobody)]) == [11])
        #expect(ends([(180, .lock), (181, .lock)]) == [181])
        // The client has no deadline while the node is stopping the task, since the task's grace
        // period may be long.
        #expect(ends([(3_600, .node), (3_780, .lock), (3_781, .lock)]) == [3_781])
    }

    struct Prospect: CustomTestStringConvertible, Sendable {
        let state: String
        /// The nodes' states; a claimed task is on the first node.
        let nodes: [String]
        var voterCount = 3
        let prospect: StopAuthority
        var testDescription: String { "\(state) \(nodes) \(voterCount)" }
    }

    @Test(arguments: [
        Prospect(state: "running", nodes: ["alive", "dead", "dead"], prospect: .node),
        Prospect(state: "claimed", nodes: ["suspect", "alive", "alive"], prospect: .node),
        Prospect(state: "running", nodes: ["dead", "alive", "suspect"], prospect: .lock),
        Prospect(state: "queued", nodes: ["alive", "alive", "dead"], prospect: .lock),
        Prospect(state: "queued", nodes: ["alive", "dead", "left"], prospect: .nobody),
        Prospect(state: "running", nodes: ["dead", "alive", "dead"], prospect: .nobody),
        Prospect(state: "queued", nodes: ["alive", "dead"], voterCount: 1, prospect: .lock),
        Prospect(state: "queued", nodes: ["dead", "alive"], voterCount: 1, prospect: .nobody),
        Prospect(state: "queued", nodes: ["alive"], voterCount: 0, prospect: .lock),
    ])
    func `a canceled task ends by its node, else by the lock, else not now`(row: Prospect) {
        var task = TaskView(id: "x", state: RunState(row.state), command: ["a"], submitted: "t")
        task.node = row.state == "queued" ? nil : "n0"
        let nodes = row.nodes.enumerated().map { index, state in
            NodeView(
                id: "\(index)", name: "n\(index)", address: "a", state: NodeState(state),
                eligible: true,
                voter: index < row.voterCount, leader: false, running: 0, cpus: 1, memory: 1,
                load: 0, incarnation: 1, version: "0", labels: [])
        }
        #expect(StopAuthority(of: task, among: nodes) == row.prospect)
    }

    @Test(arguments: [
        ("running", "1.7", false), ("claimed", "1.7", false), ("queued", "1.7", true),
        ("claimed", "1.9", true), ("running", "1.9", true),
    ])
    func `a task that was signaled to stop must not restart`(
        state: String, token: String, hasMovedOn: Bool
    ) {
        var task = TaskView(id: "x", state: RunState(state), command: ["a"], submitted: "t")
        task.token = token
        #expect(SignalForwarder.hasMovedOn(task, after: "1.7") == hasMovedOn)
    }

    @Test func `the client warns if a task may have missed some input`() {
        let start = ContinuousClock.now
        func loss(
            after absence: Duration, isTyped: Bool = false, isWhole: Bool = false
        ) -> String? {
            var input = PendingInput(isTyped: isTyped, isSent: true)
            input.heard(at: start)
            input.read([1, 2])
            if isWhole {
                input.read([])
                input.confirm(upTo: 2)
            }
            input.taskEnded(at: start + absence)
            // The task's end is reported again when its output arrives, much later. Only the first
            // report counts.
            input.taskEnded(at: start + .seconds(3_600))
            return input.loss
        }
        #expect(loss(after: PendingInput.absenceMax) != nil)
        #expect(loss(after: PendingInput.absenceMax - .milliseconds(1)) == nil)
        #expect(loss(after: PendingInput.absenceMax, isTyped: true) == nil)
        #expect(loss(after: PendingInput.absenceMax, isWhole: true) == nil)
    }

    @Test(arguments: [false, true])
    func `input may be cut off if the task ends before the client is back`(isBack: Bool) {
        var input = PendingInput(isTyped: false, isSent: true)
        input.heard(at: .now)
        input.connected(at: 0)
        input.missedNode()
        if isBack { input.connected(at: 0) }
        input.taskEnded(at: .now)
        #expect((input.loss == nil) == isBack)
    }

    @Test(arguments: [false, true])
    func `input that a node has accepted is not resent on reconnect`(isTyped: Bool) {
        var input = PendingInput(isTyped: isTyped, isSent: true)
        input.read([1, 2, 3])
        input.connected(at: 2)
        #expect(input.bytes == [3] && input.place == 2 && input.loss == nil)
        // A restarted daemon reports that it has received no input (offset 0). Input from a
        // terminal then continues, but piped input counts as lost.
        input.connected(at: 0)
        #expect(input.bytes == [3])
        #expect(isTyped ? input.place == 0 && input.loss == nil : input.loss != nil)
    }
}
