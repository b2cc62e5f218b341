package import Gossip
import Messaging
package import Model
package import Table

/// Finds unfetched task results that are lost, or have only one copy in a multi-node cluster.
package struct ResultCensus: Sendable {
    /// How many tasks a finding lists.
    private static let tasksMax = 10_000

    private let owners: [BlobDigest: [TaskID]]
    private let hasSeveralNodes: Bool
    private var lost: Set<TaskID> = []
    private var single: Set<TaskID> = []

    /// Starts by counting each reachable kept folder as a copy; `owners` maps trees to tasks.
    package init(_ table: TaskTable, _ owners: [BlobDigest: [TaskID]], _ membership: Membership) {
        self.owners = owners
        hasSeveralNodes = membership.members.count { ![.left, .evicted].contains($0.state) } > 1
        for task in table.awaitedTasks {
            for (node, _) in table.keepers(ofResultsOf: task) {
                add([task], copies: membership.member(node)?.state.isInReach == true ? 1 : 0)
            }
        }
    }

    /// The trees whose copies must be counted.
    package var trees: [BlobDigest] { owners.keys.sorted() }

    /// Records how many reachable nodes store a tree.
    package mutating func add(_ tree: BlobDigest, copies: Int) {
        add(owners[tree] ?? [], copies: copies)
    }

    /// The findings for lost and single-copy results.
    package var findings: [ClusterHealth.Finding] {
        let lostFinding = finding(
            .resultsLost, lost, "are damaged, or on no reachable node",
            remedy: "start the nodes that are down; otherwise get what is left with 'client cp', "
                + "and give up the rest with 'client discard'")
        let singleFinding = finding(
            .resultsOneCopy, single.subtracting(lost), "have only one copy",
            remedy: "fetch them with 'client cp' before a disk fails")
        return [lostFinding, singleFinding].compactMap { $0 }
    }

    private mutating func add(_ tasks: [TaskID], copies: Int) {
        if copies == 0 { lost.formUnion(tasks) }
        if copies == 1, hasSeveralNodes { single.formUnion(tasks) }
    }

    private func finding(
        _ code: ClusterHealth.Finding.Code, _ tasks: Set<TaskID>, _ predicate: String,
        remedy: String
    ) -> ClusterHealth.Finding? {
        guard !tasks.isEmpty else { return nil }
        let ids = tasks.sorted().map(\.description)
        return ClusterHealth.Finding(
            code: code,
            message: "unfetched results of \(counted(ids.count, "task")) \(predicate): "
                + "\(NameList(ids, shownMax: 3))",
            remedy: remedy, nodes: [], tasks: Array(ids.suffix(Self.tasksMax)))
    }
}
