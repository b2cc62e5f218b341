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

/// Warnings about misconfigured nodes.
@Suite struct MisfitTests {
    @Test func `two nodes with the same name both warn, once`() throws {
        var pair = try JoiningPair.working { $1.name = "same" }
        pair.run(for: .seconds(60))
        let ids = pair.nodes.map { "\($0.id)" }
        for index in 0...1 {
            let told = (pair.warnings[index] ?? []).filter { $0.contains("another --name") }
            #expect(told.count == 1)
            #expect(ids.allSatisfy { told.first?.contains($0) == true })
        }
    }

    /// A node lost its disk and rejoined, and its old identity is still listed as alive.
    @Test func `a silent node with the same name may be a former identity, so no warning`() throws {
        var rig = try NodeRig()
        var former = try #require(rig.node.membership.member(rig.node.id))
        former.id = NodeID(Wide128(high: 1, low: 2))
        rig.gossipSays(.memberChanged(former, previous: nil))
        #expect(rig.node.warnings.namesakes == [former.id: false])
        #expect(rig.warnings.isEmpty)
    }

    @Test func `two nodes with different timeout profiles both warn, once`() throws {
        var pair = try JoiningPair.working { $1.profile = $0 == 0 ? .lan : .local }
        pair.run(for: .seconds(60))
        let names = ["local", "lan"]
        for index in 0...1 {
            let told = (pair.warnings[index] ?? []).filter { $0.contains("--profile") }
            #expect(told.count == 1)
            #expect(told.first?.contains("--profile \(names[index])") == true)
        }
    }

    @Test(arguments: [2, 3])
    func `a cluster near its admission limit warns once`(bound: Int) throws {
        var pair = try JoiningPair.working { $1.admittedWarned = bound }
        pair.run(for: .seconds(60))
        for index in 0...1 {
            let told = (pair.warnings[index] ?? []).filter { $0.contains("has admitted 2 nodes") }
            #expect(told.count == (bound == 2 ? 1 : 0))
        }
    }

    @Test func `nodes with the same timeout profile do not warn`() throws {
        let pair = try JoiningPair.working { $1.profile = .local }
        #expect(pair.warnings.values.joined().allSatisfy { !$0.contains("--profile") })
    }
}
