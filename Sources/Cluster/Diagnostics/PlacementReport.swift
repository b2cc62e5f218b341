import Gossip
import Model

/// Explains why a task is not running on each member, without claiming what this node can't know.
struct PlacementReport {
    /// The task.
    let record: TaskRecord
    /// Why no node starts another chunk, if the task is an array.
    let arrayObstacle: String?
    /// The node that reports.
    let node: NodeID
    let members: [NodeStatus]
    let scheduler: Scheduler
    /// The task or array for which this node keeps room.
    let favored: TaskID?
    let images: ImageReplica
    let quorumLoss: QuorumLoss?
    /// See `StatusReport.absentHolder`.
    let absentHolder: String?
    /// See `DependencyReport.obstacle`.
    let awaitedParents: String?
    let isLeaseHeld: Bool
    /// How many of this node's containers are stuck in creation.
    let stuckCount: Int

    /// One reason for each member.
    func verdicts(ahead: String?) -> [NodeVerdict] {
        members.map {
            NodeVerdict(node: $0.id, name: $0.name, reason: reason(for: $0), ahead: ahead)
        }
    }

    /// Why no reachable member can run a queued task; `nil` when one may.
    var clusterWideObstacle: String? {
        guard record.state == .queued, arrayObstacle == nil else { return nil }
        // Members with the same reason are listed once.
        var groups: [(reason: Ineligibility, name: String, others: Int)] = []
        for member in members where member.state == .alive || member.state == .suspect {
            guard let reason = ineligibility(of: member) else { return nil }
            if let index = groups.firstIndex(where: { $0.reason == reason }) {
                groups[index].others += 1
            } else {
                groups.append((reason, member.name, 0))
            }
        }
        guard !groups.isEmpty else { return nil }
        let list = groups.map { reason, name, others in
            others == 0 ? "\(name) \(reason)" : "\(name), like \(others) more, \(reason)"
        }
        return "no available node can run the task (\(list.joined(separator: "; "))); it stays "
            + "queued until one can"
    }

    private func reason(for member: NodeStatus) -> String {
        let state = record.state
        if state.isTerminal { return "the task has ended (\(state.rawValue))" }
        if let arrayObstacle { return arrayObstacle }
        if state != .queued, let holder = record.latestAttempt?.node {
            if holder == member.id { return absentHolder ?? progress(on: holder) }
            guard scheduler.isClaimVoid(record) else { return "another node has the task" }
        }
        guard member.state == .alive else { return "the node \(member.state.predicate)" }
        let obstacle =
            ineligibility(of: member).map { "the node \($0)" } ?? missingImage(on: member.id)
            ?? MissingInputs.obstacle(to: record)
        let common = [awaitedParents, quorumLoss?.description].compactMap { $0 }
        if !common.isEmpty {
            return (common + [obstacle].compactMap { $0 }).joined(separator: "; also, ")
        }
        if let obstacle { return obstacle }
        let isLocal = member.id == node
        if isLocal, !isLeaseHeld { return "the node has no lease: the lock's voters do not answer" }
        if isLocal, favored == record.spec.owningArray ?? record.id {
            return "the node has no room yet, and takes no other task until this one fits"
        }
        let free = member.capacity.left(after: member.reserved)
        if let name = record.spec.resources.counts.entries.first(where: {
            $0.count > free.counts[$0.name]
        })?.name {
            return "the node has no room: its tasks hold \(member.reserved.counts[name]) of its "
                + "\(member.capacity.counts[name]) \(name)"
        }
        guard record.spec.resources.fits(within: free) else {
            return "the node has no room: its tasks (\(member.runningCount)) reserve too much"
        }
        return isLocal ? localReason : "no known obstacle"
    }

    /// What only this node knows about its own free resources.
    private var localReason: String {
        let stealer = scheduler.stealer
        if let favored {
            return "the node is keeping room for task \(favored), which has waited longer"
        }
        if stealer.isBlockedByOveruse(record.spec.resources) {
            return "the node has no room: its running tasks use more than they reserve"
        }
        if stealer.hasRoom(for: record.spec.resources) {
            return "the node may take the task at any moment"
        }
        if stealer.pressure?.isDiskFull == true { return "the node's disk is full or not writable" }
        if stealer.isResting {
            return "the node could not create a container, and will try again within a minute"
        }
        let noRoom = "the node has no room at the moment"
        guard stuckCount > 0 else { return noRoom }
        return "\(noRoom): containers that are stuck in creation (\(stuckCount)) hold its resources"
    }

    /// What the reachable holder is doing with the task.
    private func progress(on holder: NodeID) -> String {
        if record.latestAttempt?.isStoringOutputs == true {
            return "the program has exited, and the node is storing its outputs"
        }
        var needs: [String] = []
        if case .image(let name, _) = record.spec.rootfs { needs.append("the image \(name)") }
        if record.spec.files?.inputs != nil
            || record.spec.dependencies.contains(where: { $0.upload != nil })
        {
            needs.append("the input files")
        }
        guard record.state == .claimed, !needs.isEmpty else { return "the node has the task" }
        guard let missing = missingImage(on: holder) ?? MissingInputs.obstacle(to: record) else {
            return "the node has the task, and is fetching or unpacking "
                + needs.joined(separator: " and ")
        }
        return "the node has the task, and is retrying; \(missing)"
    }

    /// Why a member can't get the task's image, by this node's own fetch or by the last attempt.
    private func missingImage(on member: NodeID) -> String? {
        guard let image = record.spec.rootfs.imageDigest,
            member != node || !images.complete.contains(image)
        else { return nil }
        return MissingImage.obstacle(to: record, failures: member == node ? images.failures : [:])
    }

    private func ineligibility(of member: NodeStatus) -> Ineligibility? {
        let own = member.id == node ? scheduler.eligibility.check(record.spec) : nil
        return own ?? Eligibility.check(record.spec, on: member)
    }
}
