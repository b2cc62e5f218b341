package import Gossip
import Messaging
package import Model
package import Table

/// Finds unfetched task results and data sets that are lost, or have only one copy in a multi-node cluster.
package struct ResultCensus: Sendable {
    /// The most tasks that one health finding lists.
    private static let tasksMax = 10_000

    private let owners: [BlobDigest: [TaskID]]
    private let hasSeveralNodes: Bool
    private var lost: Set<TaskID> = []
    private var single: Set<TaskID> = []
    /// Maps each tree to the names of the data sets that have it as their current version.
    private let sets: [BlobDigest: [String]]
    private var lostSets: [String] = []
    private var singleSets: [String] = []

    /// Starts a census, counting each kept folder on a reachable node as one copy.
    ///
    /// `owners` and `sets` map each tree to its tasks and data sets.
    package init(
        _ table: TaskTable, _ owners: [BlobDigest: [TaskID]], sets: [BlobDigest: [String]],
        _ membership: Membership
    ) {
        (self.owners, self.sets) = (owners, sets)
        hasSeveralNodes = membership.members.count { ![.left, .evicted].contains($0.state) } > 1
        for task in table.awaitedTasks {
            for (node, _) in table.keepers(ofResultsOf: task) {
                add([task], copies: membership.member(node)?.state.isInReach == true ? 1 : 0)
            }
        }
    }

    /// The trees whose copies must be counted.
    package var trees: [BlobDigest] { Set(owners.keys).union(sets.keys).sorted() }

    /// Records how many reachable nodes store a tree.
    package mutating func add(_ tree: BlobDigest, copies: Int) {
        add(owners[tree] ?? [], copies: copies)
        if copies == 0 { lostSets += sets[tree] ?? [] }
        if copies == 1, hasSeveralNodes { singleSets += sets[tree] ?? [] }
    }

    /// The findings for results and data sets that are lost or have only one copy.
    package var findings: [ClusterHealth.Finding] {
        let lostFinding = finding(
            .resultsLost, lost, "are damaged, or on no reachable node",
            remedy: "start the nodes that are down; otherwise get what is left with 'client cp', "
                + "and give up the rest with 'client discard'")
        let singleFinding = finding(
            .resultsOneCopy, single.subtracting(lost), "have only one copy",
            remedy: "fetch them with 'client cp' before a disk fails")
        return [
            lostFinding, singleFinding,
            finding(
                .dataLost, sets: lostSets, "on no reachable node",
                remedy: "start the nodes that are down, or store them again with 'client data put'"),
            finding(
                .dataOneCopy, sets: singleSets, "with only one copy",
                remedy: "a second node copies them when it has room; see 'client data list'"),
        ].compactMap { $0 }
    }

    private func finding(
        _ code: ClusterHealth.Finding.Code, sets: [String], _ predicate: String, remedy: String
    ) -> ClusterHealth.Finding? {
        guard !sets.isEmpty else { return nil }
        let names = NameList(sets.sorted(), shownMax: 3)
        return ClusterHealth.Finding(
            code: code, message: "\(counted(sets.count, "data set")) \(predicate): \(names)",
            remedy: remedy, nodes: [])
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
