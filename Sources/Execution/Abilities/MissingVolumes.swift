package import Gossip
import Messaging
package import Model
package import Table

/// The unfinished tasks that this node declined because it lacks a volume's or root's folder.
///
/// The folder is checked only after a claim, as the task's user. Once all other nodes have declined
/// too, this node claims the task again, to fail it. Nodes learn who declined from attempt rows and
/// from gossip. Rows alone are not enough: a record keeps only a few, and each chunk of an array
/// has its own record. A node that is drained, faulty or down has not declined, so tasks wait for it
/// until it leaves or is evicted.
///
/// For a minute, other tasks with the same paths and user are left to peers too. That only decides
/// who tries first: no task fails before each node has tried it, so a new folder counts at once.
package struct MissingVolumes: Sendable {
    /// The paths of a task's volumes, and the user who must be able to reach them.
    private struct Need: Hashable, Sendable {
        let paths: Set<String>
        let account: UnixAccount?

        init(_ spec: TaskSpec) {
            paths = Set(spec.volumes.map(\.source) + [spec.rootfs.directoryPath].compactMap { $0 })
            account = spec.account
        }

        /// The pseudo file name by which a node says that it lacks these; only reports read it.
        var name: String {
            "the volumes \(paths.sorted().joined(separator: ":")) of UID \(account?.user ?? 0)"
        }
    }

    private struct Lack: Sendable {
        var end: Instant
        /// The nodes that were seen to decline tasks with the same need.
        var nodes: Set<NodeID> = []
    }

    /// How long this node expects a volume to stay missing.
    package static let memoryTime: Duration = .seconds(60)
    /// The most needs that are remembered; tasks with further ones are each tried.
    static let lacksMax = 256
    /// The most needs that are announced, which leaves room for the names of tasks.
    private static let announcedNeedsMax = NodeReport.missingFilesMax / 4

    private var lacks: [Need: Lack] = [:]
    /// How many unfinished records this node has declined, for each task or array.
    private var counts: [TaskID: Int] = [:]
    /// Maps the ID of each unfinished record that this node declined to its owning task or array.
    private var records: [TaskID: TaskID] = [:]

    package init() {}

    /// Handles a changed or removed (`nil`) task record; if this node has just declined the task
    /// for a missing volume, returns the ID of the task or of its array.
    package mutating func observe(
        _ task: TaskID, _ record: TaskRecord?, on node: NodeID, at now: Instant
    ) -> TaskID? {
        guard let record, record.outcome == nil else {
            forget(task)
            return nil
        }
        guard record.spec.usesHostFiles, let attempt = record.latestAttempt else { return nil }
        let (need, passers) = (Need(record.spec), Self.passers(of: record))
        let hasDeclined = records[task] == nil && passers.contains(node)
        if hasDeclined, lacks[need] != nil || lacks.count < Self.lacksMax {
            lacks[need, default: Lack(end: now)].end = now + Self.memoryTime
        }
        lacks[need]?.nodes.formUnion(passers)
        if attempt.node == node, attempt.phase == .running { lacks[need] = nil }
        guard hasDeclined else { return nil }
        let (owner, isNew) = (record.listedID, counts[record.listedID] == nil)
        // Remember the whole array until it ends, so that its other chunks are not tried here.
        for id in [task, owner] where records.updateValue(owner, forKey: id) == nil {
            counts[owner, default: 0] += 1
        }
        return isNew ? owner : nil
    }

    /// Forgets the volumes that were found missing over `memoryTime` ago; call it every few seconds.
    package mutating func expire(at now: Instant) { lacks = lacks.filter { now < $1.end } }

    /// Whether this node has just lacked a task's volumes for another task, and a peer may have them.
    package func expectsToLack(_ record: TaskRecord, _ membership: Membership) -> Bool {
        guard !lacks.isEmpty, record.spec.usesHostFiles, !record.spec.spansNodes,
            let lack = lacks[Need(record.spec)]
        else { return false }
        return Self.anyPeerMayHave(volumesOf: record, membership, except: lack.nodes)
    }

    /// Whether this node must leave a task, a chunk or an array to other nodes.
    package func holdsBack(_ record: TaskRecord, _ membership: Membership) -> Bool {
        !counts.isEmpty && counts[record.listedID] != nil
            && Self.anyPeerMayHave(volumesOf: record, membership)
    }

    /// The queued tasks that this node declined for a missing volume, oldest first.
    ///
    /// This node may claim such a task again once all peers have declined it too.
    package func waiting(in table: TaskTable) -> [TaskID] {
        records.keys.filter { table.record($0)?.state == .queued }.sorted()
    }

    /// A pseudo file name for each queued task that this node declined for a missing volume, and
    /// for its volumes; the names are gossiped in the node's list of missing files.
    package func announcements(in table: TaskTable) -> [String] {
        let tasks = waiting(in: table).filter { records[$0] == $0 }
            .prefix(NodeReport.missingFilesMax)
        let needs = Set(tasks.compactMap { table.record($0).map { Need($0.spec).name } })
        return Array(needs.sorted().prefix(Self.announcedNeedsMax)) + tasks.map(Self.name)
    }

    /// Whether a member has declined a task, or a queued one with the same volumes.
    package static func hasLacked(volumesOf record: TaskRecord, _ member: MemberInfo) -> Bool {
        guard record.spec.usesHostFiles, !record.spec.spansNodes else { return false }
        let keys = [name(of: record.listedID), Need(record.spec).name].map(NodeAbilities.key)
        return passers(of: record).contains(member.id)
            || member.metadata.report?.missingFiles.contains(where: keys.contains) == true
    }

    /// The members out of service that a task waits for, since the others have lacked its volumes.
    package static func awaited(by record: TaskRecord, _ membership: Membership) -> [MemberInfo] {
        guard record.spec.usesHostFiles else { return [] }
        let members = membership.members
        let able = members.filter { $0.couldRun(record.spec, among: members) }
        let untried = able.filter { !hasLacked(volumesOf: record, $0) }
        let isAnyInService = untried.contains {
            $0.state.isInReach && Eligibility.mayRun(record.spec, on: $0.metadata)
        }
        return untried.count == able.count || isAnyInService ? [] : untried
    }

    /// Whether another member could run the task, now or later, and is not known to lack its volumes.
    static func anyPeerMayHave(
        volumesOf record: TaskRecord, _ membership: Membership, except others: Set<NodeID> = []
    ) -> Bool {
        let (passers, key) = (passers(of: record), NodeAbilities.key(name(of: record.listedID)))
        let members = membership.members
        return members.contains {
            $0.id != membership.id && !passers.contains($0.id) && !others.contains($0.id)
                && $0.metadata.report?.missingFiles.contains(key) != true
                && $0.couldRun(record.spec, among: members)
        }
    }

    private mutating func forget(_ task: TaskID) {
        guard !records.isEmpty, let owner = records.removeValue(forKey: task) else { return }
        counts[owner] = counts[owner].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    private static func name(of task: TaskID) -> String { "the volumes of \(task)" }

    private static func passers(of record: TaskRecord) -> [NodeID] {
        record.attempts.compactMap {
            if $0.started == nil, case .volumeMissing = $0.reason.cause { $0.node } else { nil }
        }
    }
}

extension MemberInfo {
    /// Whether the member could run a task once it is in service.
    ///
    /// A dead member does not return if its machine was reinstalled, and has joined under its name.
    fileprivate func couldRun(_ spec: TaskSpec, among members: [MemberInfo]) -> Bool {
        guard mayTakeTasks, Eligibility.couldRun(spec, on: metadata) else { return false }
        return state.isInReach || !members.contains { $0.name == name && $0.state.isInReach }
    }
}

extension Allocation {
    /// Releases the claim if a volume is missing here but a peer may have it; otherwise `nil`.
    func passOn(
        after failure: ContainerFailure, _ context: ExecutionContext, _ table: TaskTable,
        _ membership: Membership
    ) -> [Action]? {
        guard failure.isVolumeMissing, phase == .creating, endCause == nil, claim.rank == nil,
            !spec.spansNodes, let record = table.record(id.task),
            MissingVolumes.anyPeerMayHave(volumesOf: record, membership)
        else { return nil }
        let reason = OutcomeReason.Cause.volumeMissing(failure.message).text
        return AttemptReport(self, context).neverRan(reason: reason, backoff: .zero).actions
    }
}
