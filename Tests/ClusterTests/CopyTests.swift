import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Lock
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// A copy of a node's disk is started on another machine, while the original may still run its
/// tasks.
@Suite struct CopyTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63))

    /// A node that runs a task.
    private func rig() throws -> (rig: NodeRig, id: ContainerID) {
        var rig = try NodeRig()
        let made = rig.submit(TaskSpec(command: ["true"]), id: CopyTests.task)
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        rig.run(for: .milliseconds(100))
        return (rig, id)
    }

    @Test func `a copy marks the original's attempt lost only after its session`()
        throws
    {
        var (rig, _) = try rig()
        try rig.restart(finding: [], on: 2)
        rig.run(for: .seconds(3))
        #expect(rig.node.task(CopyTests.task)?.state == .running)
        #expect(rig.creates(of: CopyTests.task).isEmpty)
        // A single-node cluster may just have moved to a new machine, so it reruns the task once
        // the old lease has expired.
        for _ in 0..<400 where rig.creates(of: CopyTests.task).isEmpty {
            rig.run(for: .seconds(1))
        }
        #expect(rig.creates(of: CopyTests.task).count == 1)
    }

    @Test func `a restart on the same machine marks the attempt lost at once`() throws {
        var (rig, _) = try rig()
        try rig.restart(finding: [])
        rig.run(for: .seconds(1))
        #expect(rig.node.task(CopyTests.task)?.state != .running)
    }

    /// Found with `simulate run --faults clone,…`.
    @Test func `a running task that a copy marked lost is not claimed again`()
        throws
    {
        var (rig, id) = try rig()
        var copy = rig
        try copy.restart(finding: [])
        copy.run(for: .milliseconds(50))
        rig.copy(.task, from: copy)
        try rig.restart(finding: [AdoptedContainer(id: id, state: .started)])
        #expect(rig.node.task(CopyTests.task)?.state == .queued)
        rig.run(for: .seconds(3))
        #expect(rig.creates(of: CopyTests.task).isEmpty)
        rig.step(.container(id, .exited(ExitStatus(code: 0))))
        rig.run(for: .seconds(1))
        #expect(rig.node.task(CopyTests.task)?.state == .complete)
    }

    @Test func `a voter's copy has no vote, but a lone voter's copy waits`() throws {
        let (rig, _) = try rig()
        let image = rig.image
        let node = rig.node.id
        #expect(!LockNode.isCopyWithoutVote(image, of: node, on: MachineID(1)))
        #expect(!LockNode.isCopyWithoutVote(image, of: node, on: MachineID(2)))
        let other = NodeID(Wide128(high: 1, low: 1))
        #expect(LockNode.isCopyWithoutVote(image, of: other, on: MachineID(2)))
        #expect(!LockNode.isCopyWithoutVote(image, of: other, on: .unknown))
    }

    /// Found with `simulate run --nodes 5 --tasks 200 --faults all --seed 9004291`.
    @Test func `a copy made before the node's first session has no vote either`() throws {
        let pair = try JoiningPair()
        let node = pair.nodes[1].id
        let image = pair.birthImage
        #expect(!image[.identity].isEmpty)
        #expect(!LockNode.isCopyWithoutVote(image, of: node, on: MachineID(2)))
        #expect(LockNode.isCopyWithoutVote(image, of: node, on: MachineID(3)))
    }
}
