import Gossip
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

/// Key rotation while the disk is full.
@Suite struct KeyKeepingTests {
    private static let next = NodeKey(seed: Array(repeating: 8, count: NodeKey.seedSizeBytes))

    @Test func `a rotated key is saved only after the membership is, however late`() throws {
        var rig = try NodeRig()
        rig.run(for: .seconds(2))
        rig.spaceRefused = .membership
        let request = rig.ask(.rotateKey(Self.next))
        rig.run(for: KeyRotation.saveRetryInterval * 3)
        guard case .accepted? = rig.replies[request] else {
            Issue.record("the lock has agreed, and the node speaks under the new key")
            return
        }
        #expect(rig.keysKept.isEmpty, "a start under it would be somebody else")
        // On a repeated rotation request the driver supplies the same new key, which the node must
        // still not save.
        let early = rig.ask(.rotateKey(Self.next))
        #expect(rig.refusal(of: early)?.code == .unavailable)

        rig.spaceRefused = nil
        rig.run(for: KeyRotation.saveRetryInterval)
        #expect(rig.keysKept == [Self.next.publicKey])
        let id = rig.node.id
        try rig.restart(finding: [], under: Self.next)
        #expect(rig.node.id == id)
        #expect(!rig.node.membership.isSuperseded)
    }
}
