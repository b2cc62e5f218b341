import Gossip
import Model

/// Explains why a task is not running on each member, without claiming what this node can't know.
struct PlacementReport {
    /// How many nodes a sentence names.
    private static let namesMax = 4

    /// The task.
    let record: TaskRecord
    /// Why no node starts another chunk, if the task is an array.
    let arrayObstacle: String?
    let membership: Membership
    let members: [NodeStatus]
    let scheduler: Scheduler
    /// The task or array for which this node keeps room.
    let favored: TaskID?
    let images: ImageReplica
    let isLeaseHeld: Bool
    /// How many of this node's containers are stuck in creation.
    let stuckCount: Int

    /// The node that reports.
    private var node: NodeID { membership.id }
    private var reachable: [NodeStatus] {
        members.filter { $0.state == .alive || $0.state == .suspect }
    }

    // MARK: The whole cluster

    /// Why no reachable member can run a queued task; `nil` when one may.
    var clusterWideObstacle: WaitReason? {
        guard record.state == .queued, arrayObstacle == nil else { return nil }
        // Members with the same reason are listed once.
        var groups: [(reason: Ineligibility, names: [String])] = []
        for member in reachable {
            guard let reason = ineligibility(of: member) else { return nil }
            if let index = groups.firstIndex(where: { $0.reason == reason }) {
                groups[index].names.append(member.name)
            } else {
                groups.append((reason, [member.name]))
            }
        }
        guard !groups.isEmpty else { return nil }
        let drained = groups.filter(\.reason.isDrain).flatMap(\.names).sorted()
        if let first = drained.first {
            return WaitReason(
                .drained,
                "every node that can run the task is drained or draining (\(Self.list(drained)))",
                remedy: "run 'client nodes resume \(first)' when its maintenance is over")
        }
        if let wait = missingLabel { return wait }
        let list = groups.map { reason, names in
            names.count == 1
                ? "\(names[0]) \(reason)" : "\(names[0]), like \(names.count - 1) more, \(reason)"
        }
        return WaitReason(
            .noEligibleNode, "no available node can run the task (\(list.joined(separator: "; ")))",
            remedy: "start a node that can, or cancel the task; it stays queued until then")
    }

    /// A constraint that no reachable member meets.
    private var missingLabel: WaitReason? {
        let reachable = reachable
        let missing = record.spec.constraints.first { label in
            !reachable.contains { $0.labels.contains(label) }
        }
        guard let missing else { return nil }
        let dead = members.filter { $0.state == .dead && $0.labels.contains(missing) }
        let names = Self.list(dead.map(\.name).sorted())
        let except =
            dead.isEmpty ? "" : " (only \(names), which \(dead.count == 1 ? "is" : "are") dead)"
        return WaitReason(
            .noEligibleNode, "no node has this label: \(missing)\(except)",
            remedy: "start \(dead.isEmpty ? "" : "\(names) or ")a node with --label \(missing), or "
                + "cancel the task")
    }

    /// What a queued task's last attempt could not fetch.
    var missingFiles: WaitReason? {
        MissingImage.wait(of: record, failures: [:])
            ?? MissingInputs.obstacle(to: record).map {
                WaitReason(
                    .fetch, $0, remedy: "start a node that has them, or submit the task again")
            }
    }

    /// Why a task that some member can run is still queued.
    var roomOrTurn: WaitReason {
        let candidates = reachable.filter { ineligibility(of: $0) == nil }
        let open = candidates.filter { shortage(on: $0) == nil }
        let local = members.first { $0.id == node }
        // What peers can't see from this node's advertised settings, this node can't see of them.
        let hidden = local.flatMap { local -> String? in
            if candidates.contains(local) {
                return reservedShortage(on: local) == nil ? localShortage : nil
            }
            guard advertisedIneligibility(of: local) == nil else { return nil }
            return ineligibility(of: local).map { "the node \($0)" }
        }
        let detail = hidden.map { " (\(local?.name ?? "this node"): \($0))" } ?? ""
        guard !open.isEmpty else {
            return WaitReason(
                .noRoom, "no node has room for the task\(detail)",
                remedy: "wait for running tasks to end, or add a node")
        }
        let remedy =
            open.contains { $0.id == node }
            ? nil
            : "if that lasts, run 'client why' on \(Self.list(open.map(\.name).sorted())); only a "
                + "node itself knows its disk, its memory and what it allows"
        return WaitReason(.turn, "no node has claimed the task yet\(detail)", remedy: remedy)
    }

    /// What the reachable holder of a claimed task is fetching.
    var preparation: WaitReason? {
        guard let holder = record.latestAttempt?.node, let work = fetching(on: holder) else {
            return nil
        }
        return WaitReason(
            .fetch, "node \(membership.displayName(of: holder)) has the task, and \(work)")
    }

    private static func list(_ names: [String]) -> String {
        let shown = names.prefix(namesMax).joined(separator: ", ")
        return names.count > namesMax ? "\(shown) and \(names.count - namesMax) more" : shown
    }

    // MARK: Each member

    /// One reason for each member; the `sharedObstacles` keep all of them from starting the task.
    func verdicts(absentHolder: String?, sharedObstacles: [String], ahead: String?) -> [NodeVerdict]
    {
        members.map { member in
            let reason = reason(for: member, absentHolder: absentHolder, shared: sharedObstacles)
            return NodeVerdict(node: member.id, name: member.name, reason: reason, ahead: ahead)
        }
    }

    private func reason(for member: NodeStatus, absentHolder: String?, shared: [String]) -> String {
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
        let all = shared + [obstacle].compactMap { $0 }
        guard all.isEmpty else { return all.joined(separator: "; also, ") }
        guard member.id == node else { return shortage(on: member) ?? "no known obstacle" }
        guard isLeaseHeld else { return "the node has no lease: the lock's voters do not answer" }
        if favored == record.spec.owningArray ?? record.id {
            return "the node has no room yet, and takes no other task until this one fits"
        }
        return shortage(on: member) ?? "the node may take the task at any moment"
    }

    /// Why a member has no room for the task; `nil` if it has, as far as is known.
    private func shortage(on member: NodeStatus) -> String? {
        reservedShortage(on: member) ?? (member.id == node ? localShortage : nil)
    }

    private func reservedShortage(on member: NodeStatus) -> String? {
        let free = member.capacity.left(after: member.reserved)
        if let name = record.spec.resources.counts.entries.first(where: {
            $0.count > free.counts[$0.name]
        })?.name {
            return "the node has no room: its tasks hold \(member.reserved.counts[name]) of its "
                + "\(member.capacity.counts[name]) \(name)"
        }
        guard !record.spec.resources.fits(within: free) else { return nil }
        return "the node has no room: its tasks (\(member.runningCount)) reserve too much"
    }

    /// What only this node knows about its own free resources.
    private var localShortage: String? {
        let stealer = scheduler.stealer
        if let favored, favored != record.spec.owningArray ?? record.id {
            return "the node is keeping room for task \(favored), which has waited longer"
        }
        if stealer.isBlockedByOveruse(record.spec.resources) {
            return "the node has no room: its running tasks use more than they reserve"
        }
        if stealer.hasRoom(for: record.spec.resources) { return nil }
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
        return fetching(on: holder).map { "the node has the task, and \($0)" }
            ?? "the node has the task"
    }

    /// What the holder does before it can start the task, as a predicate.
    private func fetching(on holder: NodeID) -> String? {
        var needs: [String] = []
        if case .image(let name, _) = record.spec.rootfs { needs.append("the image \(name)") }
        if record.spec.files?.inputs != nil
            || record.spec.dependencies.contains(where: { $0.upload != nil })
        {
            needs.append("the input files")
        }
        guard record.state == .claimed, !needs.isEmpty else { return nil }
        guard let missing = missingImage(on: holder) ?? MissingInputs.obstacle(to: record) else {
            return "is fetching or unpacking " + needs.joined(separator: " and ")
        }
        return "is retrying; \(missing)"
    }

    /// Why a member can't get the task's image, by this node's own fetch or by the last attempt.
    private func missingImage(on member: NodeID) -> String? {
        guard let image = record.spec.rootfs.imageDigest,
            member != node || !images.complete.contains(image)
        else { return nil }
        return MissingImage.obstacle(to: record, failures: member == node ? images.failures : [:])
    }

    private func ineligibility(of member: NodeStatus) -> Ineligibility? {
        guard member.id == node else { return advertisedIneligibility(of: member) }
        return scheduler.eligibility.check(record.spec) ?? advertisedIneligibility(of: member)
            ?? (member.isEligible ? nil : .stopping)
    }

    private func advertisedIneligibility(of member: NodeStatus) -> Ineligibility? {
        membership.member(member.id).flatMap { Eligibility.check(record.spec, on: $0.metadata) }
    }
}
