import Content
import Execution
import Model
import Table

/// Decides which tasks may use kept room: those that will be gone when it is needed.
///
/// Source: Lifka, "The ANL/IBM SP Scheduling System" (JSSPP 1995).
struct Backfill {
    let kept: KeptRoom
    let shares: ClusterShares
    let content: ContentService
    let table: TaskTable
    let now: Instant

    /// Whether a task may use the room.
    func admits(_ record: TaskRecord) -> Bool { givesWay(record.spec) || endsInTime(record) }

    /// Whether the task could be stopped for the one that the room is kept for.
    func givesWay(_ spec: TaskSpec) -> Bool {
        guard spec.isPreemptible else { return false }
        guard spec.priority == kept.key.priority else { return spec.priority < kept.key.priority }
        return shares.share(of: kept.key.submitter) <= shares.share(of: QueueKey(spec).submitter)
    }

    private func endsInTime(_ record: TaskRecord) -> Bool {
        // A timeout does not cover the wait for other ranks.
        guard let timeout = record.spec.timeout, record.kind.startsAlone else { return false }
        return now + timeout + record.spec.grace <= kept.backfillEnd
            && hasInputs(for: record)
    }

    /// Whether a task could start without a fetch, which its timeout does not cover.
    private func hasInputs(for record: TaskRecord) -> Bool {
        guard record.spec.rootfs.imageDigest.map(content.images.complete.contains) != false,
            let parents = try? ParentOutputs(for: record.spec, table, mutation: nil)
        else { return false }
        let needed =
            record.spec.submittedTrees + parents.imports.flatMap(\.trees)
            + record.checkpoints.prefix(1).map(\.tree.digest)
        return needed.allSatisfy { content.trees.stored[$0] != nil }
    }
}
