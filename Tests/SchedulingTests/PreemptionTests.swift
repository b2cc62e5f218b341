import Model
import TestSupport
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

@Suite struct PreemptionTests {
    private func cheap(cores: UInt32 = 1, by: String = "ana", priority: Int32 = 0) -> TaskSpec {
        BusyCluster.task(cores: cores, by: by, priority: priority, isPreemptible: true)
    }

    // MARK: By priority

    @Test func `a higher priority stops the fewest and youngest, and no other task`() throws {
        let busy = try BusyCluster(1)
        let double = try busy.launch(cheap(cores: 2))
        let single = try busy.launch(cheap())
        try busy.launch(BusyCluster.task(priority: -5))
        let whole = busy.submit(BusyCluster.task(cores: 4, priority: 1))
        #expect(busy.secondsUntilStart(of: whole, within: 20) == nil && busy.victims.isEmpty)
        _ = busy.cluster.reply(0, .cancel(whole))
        for (cores, victims) in [(1, [single]), (2, [double, single])] as [(UInt32, [TaskID])] {
            let urgent = busy.submit(BusyCluster.task(cores: cores, priority: 1))
            #expect(busy.secondsUntilStart(of: urgent, within: 6) != nil)
            #expect(busy.victims == victims)
        }
    }

    @Test func `nothing is stopped while another node has room`() throws {
        let busy = try BusyCluster(2)
        try busy.launch(BusyCluster.task(cores: 4, isPreemptible: true, on: 0))
        let urgent = busy.submit(BusyCluster.task(cores: 4, priority: 1))
        #expect(busy.secondsUntilStart(of: urgent, within: 10) != nil && busy.victims.isEmpty)
    }

    @Test(.slow) func `only the node that is granted the task stops anything`() throws {
        let busy = try BusyCluster(3)
        busy.submit(12) { _ in cheap() }
        busy.run(for: 5)
        busy.submit(2) { _ in BusyCluster.task(priority: 1) }
        busy.run(for: 20)
        #expect(busy.victims.count == 2 && busy.runs.count == 14)
    }

    @Test func `a second task takes what the first one's victim leaves over`() throws {
        let busy = try BusyCluster(1)
        busy.stopTime = .seconds(8)
        for _ in 0..<2 { try busy.launch(cheap(cores: 2)) }
        busy.submit(2) { _ in BusyCluster.task(priority: 1) }
        busy.run(for: 6)
        #expect(busy.runs.count == 2)
        busy.run(for: 8)
        #expect(busy.victims.count == 1 && busy.runs.count == 4)
    }

    @Test func `nothing is stopped for a task whose inputs can't be fetched`() throws {
        let busy = try BusyCluster(1)
        try busy.launch(cheap(cores: 4))
        var spec = BusyCluster.task(priority: 1)
        spec.files = TaskFiles(inputs: FileCluster.tree(1))
        let urgent = busy.submit(spec)
        busy.run(for: 20)
        #expect(try !busy.cluster.status(urgent, at: 0).attempts.isEmpty && busy.victims.isEmpty)
    }

    /// Tasks keep starting on the other node, which ages the waiting victim enough to make up the
    /// priority gap to its preemptor.
    @Test(.slow) func `ageing does not lift a victim above its preemptor`() throws {
        let busy = try BusyCluster(2)
        let victim = try busy.launch(
            BusyCluster.task(cores: 4, priority: -1, isPreemptible: true, on: 0))
        let winner = busy.submit(BusyCluster.task(cores: 4, by: "ben", isPreemptible: true, on: 0))
        busy.submit(100) { _ in BusyCluster.task(cores: 4, seconds: 2, by: "cy", on: 1) }
        busy.run(for: 200)
        let age = try busy.cluster.node(0) { node in
            node.dispatcher.scheduler.stealer.queue[victim].map {
                node.dispatcher.scheduler.holders.shares.ageing.age(
                    of: "ana", waitingSince: $0.since)
            }
        }
        #expect(try #require(age) >= 2)
        #expect(busy.victims == [victim] && busy.start(of: winner) != nil)
    }

    @Test func `members of an array are preempted, and run again`() throws {
        let busy = try BusyCluster(1)
        var spec = BusyCluster.task(cores: 2, seconds: 20, isPreemptible: true)
        spec.array = ArraySpec(indices: MemberIndices(1...3))
        spec.attemptsMax = 1
        let array = busy.submit(spec)
        busy.run(for: 3)
        busy.submit(BusyCluster.task(cores: 4, seconds: 5, priority: 1))
        busy.run(for: 60)
        #expect(busy.victims.count == 2 && busy.runs.count == 6)
        #expect(try busy.cluster.status(array, at: 0).state == .complete)
    }

    // MARK: By share

    @Test func `by share a task waits a minute, and stops none younger than ten minutes`() throws {
        let busy = try BusyCluster(1)
        busy.submit(4) { _ in cheap() }
        busy.run(for: 2)
        let first = busy.submit(BusyCluster.task(by: "ben"))
        #expect((598...615).contains(try #require(busy.secondsUntilStart(of: first, within: 700))))
        let second = busy.submit(BusyCluster.task(by: "ben"))
        #expect((60...75).contains(try #require(busy.secondsUntilStart(of: second, within: 100))))
        // Each submitter now runs two tasks: a third preemption would only reverse the imbalance.
        let third = busy.submit(BusyCluster.task(by: "ben"))
        #expect(busy.secondsUntilStart(of: third, within: 100) == nil)
    }

    @Test func `shares count only at equal priority`() throws {
        let busy = try BusyCluster(1, isHasty: true)
        busy.submit(4) { _ in cheap(priority: 1) }
        busy.run(for: 2)
        busy.submit(BusyCluster.task(by: "ben"))
        busy.run(for: 30)
        #expect(busy.victims.isEmpty)
    }

    @Test(.slow, arguments: [nil, NodeMutation.preemptsWithoutShares])
    func `two submitters do not stop each other in turn`(mutation: NodeMutation?) throws {
        let busy = try BusyCluster(1, isHasty: true, mutation: mutation)
        try busy.launch(cheap(cores: 4))
        busy.submit(cheap(cores: 4, by: "ben"))
        busy.run(for: 40)
        #expect(busy.victims.isEmpty == (mutation == nil))
    }

    @Test func `a preemption is not reversed for a while, however the shares swing`() throws {
        let busy = try BusyCluster(1, isHasty: true)
        busy.submit(4) { _ in cheap() }
        busy.run(for: 2)
        busy.submit(4) { _ in cheap(by: "ben") }
        busy.run(for: 15)
        for number in 1...4 as ClosedRange<UInt64> {
            _ = busy.cluster.reply(0, .cancel(FileCluster.task(number)))
        }
        busy.run(for: 3)
        try #require(busy.victims.count == 2 && busy.runningCount(of: "ben") == 4)
        let next = busy.submit(cheap())
        #expect(try #require(busy.secondsUntilStart(of: next, within: 50)) > 25)
    }

    @Test func `a preemption is not reversed while its victim is still stopping`() throws {
        let busy = try BusyCluster(2, isHasty: true)
        busy.stopTime = .seconds(20)
        func task(by submitter: String) -> TaskSpec {
            var spec = BusyCluster.task(by: submitter, isPreemptible: true, on: 0)
            spec.grace = .seconds(30)
            return spec
        }
        let large = try busy.launch(BusyCluster.task(cores: 4, on: 1))
        for submitter in ["ben", "ben", "ana", "ana"] { try busy.launch(task(by: submitter)) }
        busy.submit(task(by: "ben"))
        busy.run(for: 30) { !busy.victims.isEmpty }
        try #require(busy.victims.count == 1)
        busy.run(for: 1)
        busy.stopTime = .zero
        _ = busy.cluster.reply(0, .cancel(large))
        busy.run(for: 2)
        try busy.launch(BusyCluster.task(cores: 4, by: "ben", on: 1))
        busy.submit(task(by: "ana"))
        busy.run(for: 12)
        #expect(busy.victims.count == 1)
    }

    @Test(.slow, arguments: [false, true])
    func `nodes that all see 6:2 make it 4:4`(isArray: Bool) throws {
        let busy = try BusyCluster(4, isHasty: true)
        busy.stopTime = .seconds(4)
        busy.submit(6) { _ in cheap(cores: 2) }
        busy.submit(2) { _ in cheap(cores: 2, by: "ben") }
        busy.run(for: 8)
        var spec = cheap(cores: 2, by: "ben")
        if isArray { spec.array = ArraySpec(indices: MemberIndices(1...8)) }
        busy.submit(isArray ? 1 : 8) { _ in spec }
        busy.run(for: 40)
        #expect(busy.runningCount(of: "ana") == 4 && busy.runningCount(of: "ben") == 4)
        #expect(busy.victims.count == 2)
    }

    @Test(.slow, arguments: [nil, NodeMutation.preemptsOnStaleShares])
    func `a submitter preempts no further while one of its claims waits`(mutation: NodeMutation?)
        throws
    {
        let busy = try BusyCluster(2, isHasty: true, mutation: mutation)
        busy.stopTime = .seconds(9)
        busy.submit(8) { _ in cheap() }
        busy.run(for: 8)
        busy.submit(4) { _ in cheap(by: "ben") }
        busy.run(for: 8)
        #expect((busy.victims.count == 1) == (mutation == nil))
    }

    // MARK: What users see

    @Test func `any node says for whom a task was preempted, and what its preemptor waits for`()
        throws
    {
        let busy = try BusyCluster(2)
        busy.stopTime = .seconds(8)
        let victim = try busy.launch(BusyCluster.task(cores: 4, isPreemptible: true, on: 0))
        let urgent = busy.submit(BusyCluster.task(priority: 1, timeout: 100, on: 0))
        busy.run(for: 6)
        #expect(try busy.wait(of: urgent, at: 1).kind == .preemption)
        busy.run(for: 8) { busy.start(of: urgent) != nil }
        busy.run(for: 1)
        let wait = try busy.wait(of: victim, at: 1)
        #expect(wait.reason == "preempted for \(urgent); no node has room for the task")
        #expect((107...110).contains(try #require(wait.timeLeft).seconds))
    }

    @Test func `attempts keep their numbers when the record drops the oldest`() throws {
        let busy = try BusyCluster(1)
        var spec = cheap(cores: 4)
        spec.attemptsMax = 1
        let victim = try busy.launch(spec)
        for _ in 0..<18 {
            busy.submit(BusyCluster.task(seconds: 1, priority: 1))
            busy.run(for: 8)
        }
        let status = try busy.cluster.status(victim, at: 0)
        #expect(status.state == .running && status.attempts.map(\.number) == Array(4...19))
    }

    @Test func `a preemptible task is refused if it can't run again`() throws {
        var spec = cheap()
        let cluster = try FileCluster(1)
        spec.restart = .never
        #expect(cluster.submit(1, spec)?.refusal?.code == .invalid)
        var schedule = FileCluster.scheduled()
        try schedule.checkSchedule()
        schedule.isPreemptible = true
        #expect(throws: Refusal.self) { try schedule.checkSchedule() }
    }
}

/// What happens to a preempted task and its device from the decision to preempt until its next
/// attempt.
@Suite struct PreemptedAttemptTests {
    private static let device = Device(resource: "gpu", name: "a/gpu=0")
    private let victim = FileCluster.task(1)
    private let winner = FileCluster.task(2)

    /// A node with one GPU, and the container that uses it; the node has just told that container
    /// to stop.
    private func stopping() throws -> (NodeRig, ContainerID) {
        var rig = try NodeRig {
            $0.capacity.counts["gpu"] = 1
            $0.devices = [Self.device]
        }
        var spec = TaskSpec(command: ["train"])
        spec.resources.counts["gpu"] = 1
        (spec.isPreemptible, spec.attemptsMax) = (true, 1)
        let made = rig.submit(spec, id: victim)
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        (spec.isPreemptible, spec.attemptsMax, spec.priority) = (false, nil, 1)
        let early = rig.submit(spec, id: winner)
        #expect(early == nil)
        let commands = rig.commands.filter { $0.id == id }.suffix(2).map(\.command)
        #expect(commands == [.noteEnd(.preempted(for: winner)), .stop(nil)])
        return (rig, id)
    }

    private func expectQueuedAgain(_ rig: NodeRig) throws {
        let status = try #require(rig.node.task(victim))
        #expect(status.state == .queued && status.attempts.map(\.preemptedFor) == [winner])
        #expect(rig.node.table.record(victim)?.latestAttempt?.count.used == 0)
    }

    @Test(.slow, arguments: [0, 143] as [Int32])
    func `a victim is requeued on any exit code, and frees its device`(code: Int32) throws {
        var (rig, id) = try stopping()
        rig.run(for: .seconds(10))
        #expect(rig.wasTold(id, .kill) && rig.creates(of: winner).isEmpty)
        rig.step(.container(id, .exited(ExitStatus(code: code))))
        try expectQueuedAgain(rig)
        guard
            case .create(_, let devices)? = rig.commands.first(where: { $0.id.task == winner })?
                .command
        else { throw Refusal(.notFound, "the preemptor has no container") }
        #expect(devices == [Self.device])
    }

    @Test(.slow, arguments: [false, true])
    func `the cause outlasts a restart of the daemon`(hasExited: Bool) throws {
        var (rig, id) = try stopping()
        let exit = ContainerEvent.exited(ExitStatus(code: 0))
        var found = rig.found(id, hasExited ? exit : .started)
        found.devices = [Self.device]
        found.endCause = found.endCause.flatMap { EndCause(text: $0.text) }
        try rig.restart(finding: [found])
        rig.run(for: .seconds(1))
        if !hasExited {
            #expect(rig.wasTold(id, .stop(nil)))
            rig.step(.container(id, exit))
        }
        for _ in 0..<300 where rig.creates(of: winner).isEmpty { rig.run(for: .milliseconds(100)) }
        #expect(rig.creates(of: winner).count == 1)
        #expect(rig.node.task(victim)?.attempts.first?.preemptedFor == winner)
        #expect(rig.node.task(victim)?.state == .queued)
    }

    @Test(.slow) func `a preemptor that is canceled while it waits never gets a container`() throws
    {
        var (rig, id) = try stopping()
        _ = rig.ask(.cancel(winner))
        rig.step(.container(id, .exited(ExitStatus(code: 0))))
        rig.run(for: .seconds(3))
        #expect(rig.node.task(winner)?.state == .canceled && rig.creates(of: winner).isEmpty)
        #expect(rig.creates(of: victim).count == 2)
    }

    @Test func `a preemptor whose GPU vanishes while it waits does not start without it`() throws {
        var (rig, id) = try stopping()
        rig.step(.devicesChanged(DeviceOffer(counts: ResourceCounts(), devices: [], held: [:])))
        rig.step(.container(id, .exited(ExitStatus(code: 0))))
        rig.run(for: .seconds(3))
        #expect(rig.creates(of: winner).isEmpty && rig.node.task(winner)?.state == .queued)
    }

    @Test(.slow) func `a preemptor is given back when its victim does not end`() throws {
        var (rig, _) = try stopping()
        rig.run(for: .seconds(30) + RoomWaits.margin)
        let status = try #require(rig.node.task(winner))
        #expect(status.state == .queued && status.attempts.count == 1 && status.attempt == 0)
        #expect(rig.warnings.contains { $0.hasSuffix(AttemptReason.victimsLinger) })
    }
}
