import Gossip
import Lock
package import Model

/// Why a task does not run, in words for a person: what is not known here is not claimed.
extension Node {
    /// For each member, why it has not taken a task; empty when there is no such task.
    package func why(_ id: TaskID, at now: Instant) -> [NodeVerdict] {
        guard let record = table.record(id) else { return [] }
        let quorumWait = quorumWait
        return nodes(at: now).map { node in
            NodeVerdict(
                node: node.id, name: node.name,
                reason: reason(record, not: node, quorumWait, at: now))
        }
    }

    private func reason(
        _ record: TaskRecord, not node: NodeStatus, _ quorumWait: String?, at now: Instant
    ) -> String {
        let state = record.state
        if state.isTerminal { return "the task has ended (\(state.rawValue))" }
        if state != .queued, let holder = record.latestAttempt?.node {
            if holder == node.id {
                return absence(ofHolderOf: record, quorumWait) ?? holderVerdict(of: record)
            }
            guard isVoid(record) else { return "another node has the task" }
        }
        guard node.state == .alive else { return "it \(node.state.words)" }
        let lack = lack(of: node, for: record.spec)
        let obstacle = lack.map { "it \($0)" } ?? missingImage(of: record, on: node.id)
        if let quorumWait {
            return obstacle.map { "\(quorumWait); besides, \($0)" } ?? quorumWait
        }
        if let obstacle { return obstacle }
        if node.id == id, !isLeaseHeld(at: now) {
            return "it has no lease: the lock's voters do not answer"
        }
        if node.id == id, stealer.favored == record.id {
            return "it has no room yet, and takes no other task until it has"
        }
        guard (node.reserved + record.spec.resources).fits(within: node.capacity) else {
            return "it has no room: \(node.runningCount) tasks reserve what is missing"
        }
        guard node.id == id else { return "nothing that is known here hinders it" }
        if let favored = stealer.favored {
            return "it keeps its room for the task \(favored), which has waited for longer"
        }
        if stealer.isBlockedByOveruse(record.spec.resources) {
            return "it has no room: its running tasks use more than they reserve"
        }
        return stealer.hasRoom(for: record.spec.resources)
            ? "it may take the task at any moment" : causeOfNoRoom
    }

    /// What is said of the node that has claimed a task and is in reach.
    private func holderVerdict(of record: TaskRecord) -> String {
        guard record.state == .claimed, case .image(let name, _) = record.spec.rootfs,
            let holder = record.latestAttempt?.node
        else { return "it has the task" }
        guard let missing = missingImage(of: record, on: holder) else {
            return "it has the task, and is fetching or unpacking the image \(name)"
        }
        return "it has the task, and tries again; \(missing)"
    }

    /// Why a node cannot get the task's image: by this node's fetch or the last attempt.
    private func missingImage(of record: TaskRecord, on node: NodeID) -> String? {
        guard let image = record.spec.rootfs.imageDigest,
            node != id || !images.complete.contains(image)
        else { return nil }
        return MissingImage.obstacle(to: record, failures: node == id ? images.failures : [:])
    }

    private var causeOfNoRoom: String {
        if stealer.pressure?.isDiskFull == true {
            return "its disk is full, or can't be written to"
        }
        if stealer.isResting {
            return "it could not make a container, and tries again in a minute at most"
        }
        return unmade.isEmpty
            ? "it has no room at the moment"
            : "it has no room at the moment: \(unmade.count) containers that it can't finish making "
                + "keep theirs"
    }

    /// Why no member that is there can run a queued task; `nil` when one may, as far as is known.
    package func hindranceEverywhere(to id: TaskID, at now: Instant) -> String? {
        guard let record = table.record(id), record.state == .queued else { return nil }
        // Those who lack the same are named once.
        var lacks: [(lack: String, name: String, others: Int)] = []
        for node in nodes(at: now) where node.state == .alive || node.state == .suspect {
            guard let lack = lack(of: node, for: record.spec) else { return nil }
            if let known = lacks.firstIndex(where: { $0.lack == lack }) {
                lacks[known].others += 1
            } else {
                lacks.append((lack, node.name, 0))
            }
        }
        guard !lacks.isEmpty else { return nil }
        let list = lacks.map { lack, name, others in
            others == 0 ? "\(name) \(lack)" : "\(name), like \(others) more, \(lack)"
        }
        return "no node that is there can run the task (\(list.joined(separator: "; "))): it waits "
            + "for one that can"
    }

    /// Whether another member that is there can run such a task, as far as is known, once it has room.
    func othersMayRun(_ spec: TaskSpec, at now: Instant) -> Bool {
        nodes(at: now).contains {
            $0.id != id && $0.state == .alive && lack(of: $0, for: spec) == nil
        }
    }

    /// What keeps a member from ever running the task as the member is now; `nil` when nothing is
    /// known.
    private func lack(of node: NodeStatus, for spec: TaskSpec) -> String? {
        if node.id == id, let hindrance = hindrance(to: spec) { return hindrance }
        // Who is suspected may take tasks again in a moment.
        guard node.isEligible || node.state == .suspect else { return "takes no tasks" }
        if let missing = spec.constraints.first(where: { !node.labels.contains($0) }) {
            return "does not carry the label \(missing)"
        }
        guard spec.resources.fits(within: node.capacity) else {
            return "is too small: the task asks for more than the node gives to all tasks"
        }
        return nil
    }

    /// What everybody here waits for while a majority of the lock's voters is out of reach.
    var quorumWait: String? {
        let voters = lock.voters
        let unreachable = voters.count { voter in
            voter != id && membership.member(voter)?.state.isInReach != true
        }
        guard !voters.isEmpty, voters.count - unreachable <= voters.count / 2 else { return nil }
        return "waiting for lock quorum (\(unreachable) of \(voters.count) voters unreachable)"
    }

    /// What a task waits for whose node is out of reach from here; `nil` for all others.
    func absence(ofHolderOf record: TaskRecord, _ quorumWait: String?) -> String? {
        guard !record.state.isTerminal, record.state != .queued,
            let attempt = record.latestAttempt, let holder = membership.member(attempt.node),
            !holder.state.isInReach
        else { return nil }
        // From a minority, those who go on elsewhere look dead.
        if let quorumWait { return "its node \(holder.name) is out of reach; \(quorumWait)" }
        let cause = "its node \(holder.name) \(MemberState(holder.state).words)"
        if record.spec.onPartition == .wait, holder.state != .evicted {
            return "\(cause); the task waits for it, or for 'client nodes forget \(holder.name)'"
        }
        if record.isCancelRequested {
            return "\(cause); the task is canceled, and ends once that node's lease is over"
        }
        if isVoid(record) { return "\(cause); the task waits for another one" }
        return record.spec.runsAgain(after: .loss, attempt.count)
            ? "\(cause); the task runs elsewhere once that node's lease is over"
            : "\(cause); the task counts as lost once that node's lease is over"
    }

    /// Whether the lock has freed a task that still looks held.
    private func isVoid(_ record: TaskRecord) -> Bool {
        guard let attempt = record.latestAttempt, record.spec.onPartition == .rerun else {
            return false
        }
        return attempt.token <= voidBelow[attempt.node] ?? .zero
    }
}

extension MemberState {
    /// What is said of a member in this state.
    fileprivate var words: String { self == .left ? "has left" : "is \(rawValue)" }
}
