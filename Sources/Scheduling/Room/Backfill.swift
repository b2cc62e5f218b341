import Content
import Execution
import Model
import Table

/// Decides which tasks may use kept room: those that will have vacated the room by the time it is
/// needed.
///
/// Source: Lifka, "The ANL/IBM SP Scheduling System" (JSSPP 1995).
struct Backfill {
    /// The terms on which a task may use room that is kept for another task.
    enum Terms: Equatable {
        /// The task outranks the task that the room is kept for.
        case comesFirst
        /// The task is preempted when the room is needed.
        case givesWay
        /// The task may use the kept room if it starts by this time, so that its timeout ends
        /// before the room is needed.
        case startsBy(Instant)
    }

    /// The time assumed for fetching a task's data, which the task's timeout does not include.
    static let fetchTime: Duration = .seconds(120)
    /// The extra time assumed for a multi-node task to claim its ranks and start them together.
    static let rankTime: Duration = .seconds(10)
    /// The longest grace period that a preemptible task may have if it is to use room kept for a
    /// multi-node task, since all ranks must wait for it to exit.
    static let graceMax: Duration = .seconds(120)

    let kept: KeptRoom
    /// The `RankPlan`'s reservation on this node, if the room is kept for a multi-node task.
    let hold: RankPlan.Hold?
    let shares: ClusterShares
    let content: ContentService
    let table: TaskTable
    let now: Instant

    /// The terms on which a task offered at `since` may use kept room; `nil` if it may not.
    func admits(_ record: TaskRecord, since: Instant) -> Terms? {
        if hold?.yields(to: record, since: since) == true { return .comesFirst }
        if givesWay(record) { return .givesWay }
        guard let deadline = kept.startDeadline(of: record.spec), now <= deadline,
            now + Self.fetchTime <= deadline || hasInputs(for: record)
        else { return nil }
        return .startsBy(deadline)
    }

    /// The set-up time of a multi-node task, assuming that its nodes must fetch its files.
    static func setUpTime(onSeveralNodes record: TaskRecord) -> Duration {
        let spec = record.resumingSpec
        let needsNothing = spec.inputTrees.isEmpty && spec.rootfs.imageDigest == nil
        return needsNothing && spec.dependencies.isEmpty ? rankTime : fetchTime
    }

    /// Whether the task for which room is kept could preempt `record`.
    private func givesWay(_ record: TaskRecord) -> Bool {
        let spec = record.spec
        guard spec.isPreemptible else { return false }
        if let hold {
            return hold.stage == .waiting && spec.grace <= Self.graceMax
                && hold.precedence.ground(against: record) != nil
        }
        guard spec.priority == kept.key.priority else { return spec.priority < kept.key.priority }
        return shares.share(of: kept.key.submitter) <= shares.share(of: QueueKey(spec).submitter)
    }

    /// Whether this node has a task's data, so that the task could start without a fetch.
    private func hasInputs(for record: TaskRecord) -> Bool {
        guard record.spec.rootfs.imageDigest.map(content.images.complete.contains) != false,
            let parents = try? ParentOutputs(for: record.spec, table, mutation: nil)
        else { return false }
        let needed =
            record.spec.namedTrees + parents.imports.flatMap(\.trees)
            + record.checkpoints.prefix(1).map(\.tree.digest)
        return needed.allSatisfy { content.trees.stored[$0] != nil }
    }
}
