import Content
import Execution
import Gossip
import Messaging
import Model
import Scheduling
import Table

/// Explains for each node why it is not running a task, stating only what this node can know.
struct PlacementReport {
    /// The most node names listed in one message.
    private static let namesMax = 4
    private static let lackOfVolume =
        "the node has found a volume of the task missing, and leaves it to others"

    /// The task whose placement is explained.
    let record: TaskRecord
    /// Why no node starts another chunk, if the task is an array.
    let arrayObstacle: String?
    let membership: Membership
    /// The members, without the earlier identities of reinstalled nodes.
    let members: [NodeStatus]
    let scheduler: Scheduler
    let room: RoomReport
    let images: ImageReplica
    let isLeaseHeld: Bool
    /// Whether this node is neither starting, stopping nor being drained.
    let takesWork: Bool
    /// What is wrong with this node.
    let ownTroubles: [NodeTrouble]
    /// How many of this node's containers are stuck in creation.
    let stuckCount: Int
    /// The node of each rank in the newest attempt; `nil` for a rank without a node.
    var rankHolders: [NodeID?] = []

    private var node: NodeID { membership.id }
    var reachable: [NodeStatus] {
        members.filter { $0.state == .alive || $0.state == .suspect }
    }

    // MARK: The whole cluster

    /// Why no reachable member can run a queued task; `nil` if some member may.
    var clusterWideObstacle: WaitReason? {
        guard record.state == .queued, arrayObstacle == nil else { return nil }
        if let wait = absentVolumes { return wait }
        var nodes: [(name: String, reasons: [Ineligibility])] = []
        for member in reachable {
            let reasons = obstacles(on: member)
            guard !reasons.isEmpty else { return lackOfNodes }
            nodes.append((member.name, reasons))
        }
        guard !nodes.isEmpty else { return nil }
        let drained = nodes.filter { $0.reasons.allSatisfy(\.isDrain) }.map(\.name).sorted()
        let isAnyTroubled = nodes.contains { $0.reasons.allSatisfy(\.isTrouble) }
        if let first = drained.first, !isAnyTroubled {
            return WaitReason(
                .drained,
                "every node that can run the task is drained or draining (\(Self.list(drained)))",
                remedy: "run 'client nodes resume \(first)' when its maintenance is over")
        }
        if let wait = missingLabel { return wait }
        let summary = ObstacleSummary(nodes)
        let dead = members.filter {
            // If the task needs system files, do not suggest starting a dead node, since its files
            // cannot be checked.
            $0.state == .dead && isConfirmed($0) && lasting(on: $0).isEmpty
                && record.spec.hostFiles.isEmpty
        }
        let start = dead.map(\.name).min().map { "start \($0), which can run it but is dead" }
        let remedies = [start].compactMap { $0 } + summary.remedies
        let isAnyLeftOut =
            members.contains { $0.state == .dead } || nodes.contains { $0.reasons == [.noTasks] }
        let reason = summary.commonLack.map { "no \(isAnyLeftOut ? "available " : "")node \($0)" }
        return WaitReason(
            .noEligibleNode, reason ?? "no available node can run the task (\(summary.reason))",
            remedy: (remedies + ["cancel the task, which stays queued until then"])
                .joined(separator: "; or "))
    }

    /// The wait reason if a task never ran, and no node is confirmed to be eligible for it.
    var doubt: WaitReason? {
        guard record.state == .queued, record.latestAttempt == nil, arrayObstacle == nil else {
            return nil
        }
        var nodes: [(name: String, reasons: [Ineligibility])] = []
        for member in reachable {
            let reasons = obstacles(on: member)
            guard !reasons.isEmpty || !isConfirmed(member) else { return nil }
            nodes.append((member.name, reasons.isEmpty ? [.unconfirmed] : reasons))
        }
        let summary = ObstacleSummary(nodes)
        return WaitReason(
            .unknownEligibility,
            "it is unknown whether any node can run the task (\(summary.reason))",
            remedy: "if it stays queued, " + summary.remedies.joined(separator: "; or "))
    }

    /// The wait reason if no reachable node meets one of the task's constraints.
    private var missingLabel: WaitReason? {
        let reachable = reachable
        let missing = record.spec.constraints.first { label in
            NodeConstraint(label) == nil
                && !reachable.contains {
                    $0.labels.contains(label) || GPULabel.matches(label, $0.labels)
                }
        }
        guard let missing else { return nil }
        let dead = members.filter { $0.state == .dead && $0.labels.contains(missing) }
        let names = Self.list(dead.map(\.name).sorted())
        let except =
            dead.isEmpty ? "" : " (only \(names), which \(dead.count == 1 ? "is" : "are") dead)"
        if missing.hasPrefix(GPULabel.prefix), dead.isEmpty, let remedy = modelRemedy {
            return WaitReason(.noEligibleNode, "no node has this label: \(missing)", remedy: remedy)
        }
        let nearest = reachable.filter { obstacles(on: $0) == [.missingLabel(missing)] }.map(\.name)
            .min()
        let restart = nearest.flatMap(Ineligibility.missingLabel(missing).remedy)
        return WaitReason(
            .noEligibleNode, "no node has this label: \(missing)\(except)",
            remedy: "start \(dead.isEmpty ? "" : "\(names) or ")a node with --label "
                + "\(OptionChange.quoted(missing)), or cancel the task"
                + (restart.map { "; or \($0)" } ?? ""))
    }

    /// The remedy for a task that asks for a GPU model which no node advertises; `nil` if no node
    /// has GPUs.
    private var modelRemedy: String? {
        let known = Set(reachable.flatMap(\.labels)).filter { $0.hasPrefix(GPULabel.prefix) }.map {
            String($0.dropFirst(GPULabel.prefix.count))
        }
        let unnamed = reachable.filter { node in
            node.capacity.counts[ResourceCounts.gpu] > 0
                && !node.labels.contains { $0.hasPrefix(GPULabel.prefix) }
        }
        let remedies = [
            known.isEmpty
                ? nil
                : "cancel the task, and ask for a model that the nodes have: \(NameList(known.sorted()))",
            unnamed.map(\.name).min().map {
                "see 'client nodes --gpus': the cards of \($0) differ or have no known model, so ask for "
                    + "no model, or leave the odd ones out with "
                    + "\(OptionChange("exclude-gpu", adding: "INDEX", on: [$0]))"
            },
        ].compactMap { $0 }
        return remedies.isEmpty ? nil : remedies.joined(separator: "; or ")
    }

    /// The wait reason if a queued task's last attempt could not fetch its files.
    var missingFiles: WaitReason? {
        MissingImage.wait(of: record, failures: [:])
            ?? missingInputs.map {
                WaitReason(
                    .fetch, $0,
                    remedy:
                        "start a node that has them, or see in 'client health' why it cannot be reached; or cancel, and submit the task through another node"
                )
            }
    }

    /// Why an eligible task is still queued: it waits for room, or for its turn.
    var roomOrTurn: WaitReason {
        let candidates = reachable.filter { obstacles(on: $0).isEmpty }
        let ids = candidates.map(\.id)
        let wait = room.wait(forRoomOn: ids) ?? roomOrTurn(among: candidates)
        return room.addingPreemption(to: wait, members: ids)
    }

    private func roomOrTurn(among candidates: [NodeStatus]) -> WaitReason {
        let open = candidates.filter { shortage(on: $0) == nil }
        let local = candidates.first { $0.id == node }
        // Mention a shortage that this node has but does not advertise: peers that seem to have
        // room may have the same shortage.
        let hidden = local.flatMap { reservedShortage(on: $0) == nil ? localShortage : nil }
        let detail = hidden.map { " (\(local?.name ?? "this node"): \($0))" } ?? ""
        guard !open.isEmpty else {
            if let (member, fault) = candidates.lazy.compactMap({ one in
                busyGPUs(on: one).map { (one, $0) }
            }).first {
                return WaitReason(
                    .noRoom, "no node has room for the task (\(member.name) \(fault.predicate))",
                    remedy: fault.remedy(on: member.name))
            }
            if let wait = room.wait(behindRoomOn: candidates.map(\.id)) { return wait }
            return WaitReason(
                .noRoom, "no node has room for the task\(detail)",
                remedy: "wait for running tasks to end, or add a node")
        }
        let remedy =
            open.contains { $0.id == node }
            ? nil
            : "if that lasts, run 'client why' on \(Self.list(open.map(\.name).sorted())); only a "
                + "node itself knows how much room it has"
        return WaitReason(
            .turn, "no node has claimed the task yet\(detail)\(slowLock)", remedy: remedy)
    }

    /// A remark if nodes wait longer than usual before they claim a task; otherwise empty.
    private var slowLock: String {
        let factor = scheduler.stealer.policy.factor
        return factor == 1
            ? "" : "; the lock is slow, so nodes wait \(factor) times as long before they ask it"
    }

    /// The wait reason while a claimed task's node is reachable and still fetching its files.
    var preparation: WaitReason? {
        if let wait = room.waitForVictims { return wait }
        guard let holder = record.latestAttempt?.node, let work = fetching(on: holder) else {
            return nil
        }
        return WaitReason(
            .fetch, "node \(membership.displayName(of: holder)) has the task, and \(work)")
    }

    static func list(_ names: [String]) -> String {
        NameList(names, shownMax: namesMax).description
    }

    // MARK: Each member

    /// Explains for each node why it has not claimed the task; `sharedObstacles` apply to all.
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
            if let rank = rankHolders.firstIndex(of: member.id) {
                return "the node has rank \(rank)"
            }
            if holder == member.id { return absentHolder ?? progress(on: holder) }
            guard scheduler.voids.isFreed(record) || record.roster?.stage == .gathering else {
                guard let absentHolder, membership.member(holder)?.name == member.name else {
                    return "another node has the task"
                }
                return "an earlier node of this name has the task: \(absentHolder)"
            }
        }
        guard member.state == .alive else { return "the node \(member.state.predicate)" }
        let reasons = obstacles(on: member)
        let obstacle =
            reasons.isEmpty
            ? missingImage(on: member.id) ?? missingInputs
            : "the node \(ObstacleSummary.predicate(reasons))"
        let all = shared + [obstacle].compactMap { $0 }
        guard all.isEmpty else { return all.joined(separator: "; also, ") }
        if room.keepsRoom(member.id) { return "the node keeps room for the task" }
        guard member.id == node else { return verdict(onEligiblePeer: member) }
        guard isLeaseHeld else { return "the node has no lease: the lock's voters do not answer" }
        return shortage(on: member) ?? "the node may take the task at any moment\(slowLock)"
    }

    private func verdict(onEligiblePeer member: NodeStatus) -> String {
        guard isConfirmed(member) else { return "unknown: the node \(Ineligibility.unconfirmed)" }
        if let shortage = shortage(on: member) { return shortage }
        guard troubles(of: member) == nil else { return "no known obstacle" }
        return "unknown: the node does not report its state"
    }

    /// Why a node has no room for the task; `nil` if no shortage is known.
    private func shortage(on member: NodeStatus) -> String? {
        if let other = room.rival(on: member.id) {
            return "the node keeps room for task \(other.id), which comes first"
        }
        if let shortage = reservedShortage(on: member) { return shortage }
        if let fault = busyGPUs(on: member) { return "the node \(fault.predicate)" }
        guard member.id != node else { return localShortage }
        if let peer = membership.member(member.id),
            MissingVolumes.hasLacked(volumesOf: record, peer)
        {
            return Self.lackOfVolume
        }
        return troubles(of: member)?.first(where: \.isShortage).map { "the node \($0.predicate())" }
    }

    /// The node's `gpuBusy` fault (programs outside Magpie occupy GPUs), if the task needs GPUs.
    private func busyGPUs(on member: NodeStatus) -> MachineFault? {
        guard record.spec.resources.usesGPU else { return nil }
        return member.faults.first { $0.kind == .gpuBusy }
    }

    /// The task's part of a GPU, without its other resources.
    private var part: Resources {
        var part = Resources.zero
        part.gpuMebibytes = record.spec.resources.gpuMebibytes
        return part
    }

    private var partText: String { Resources.gpuText(part.gpuMebibytes) }

    private func reservedShortage(on member: NodeStatus) -> String? {
        let free = member.capacity.left(after: member.reserved)
        if let name = record.spec.resources.counts.entries.first(where: {
            $0.count > free.counts[$0.name]
        })?.name {
            return "the node has no room: its tasks hold \(member.reserved.counts[name]) of its "
                + "\(member.capacity.counts[name]) \(name)"
        }
        if let load = membership.member(member.id).map(scheduler.holders.load),
            !load.leavesRoom(for: part)
        {
            return "the node has no room: its tasks leave no GPU with \(partText) free"
        }
        let demand = record.demand(on: member.id, membership).withoutPart
        guard !demand.fits(within: free) else { return nil }
        if record.spec.resources.withoutPart.fits(within: free) {
            return
                "the node has no room for the \(demand.memoryBytes >> 20) MiB that the task used "
                + "before it gave way"
        }
        let kind: LimitKind = demand.cpuMillis > free.cpuMillis ? .cpus : .memory
        return "the node has no room: its tasks (\(member.runningCount)) leave "
            + "\(kind.text(kind.amount(in: free))), and the task needs "
            + kind.number(kind.amount(in: demand))
    }

    /// Describes a resource shortage that this node has but does not advertise to peers.
    private var localShortage: String? {
        let stealer = scheduler.stealer
        if scheduler.failures.hasBackedOff(from: record) {
            let family = record.spec.arrayRole == nil ? "tasks like it" : "members of the array"
            return
                "\(family) have failed at once here, so the node or some of its GPUs leave it to others"
        }
        if scheduler.lacksVolumes(of: record, membership) { return Self.lackOfVolume }
        if stealer.isBlockedByOveruse(record.demand(on: node, membership)) {
            return "the node has no room: its running tasks use more than they reserve"
        }
        if scheduler.startsSlowly(record, demand: record.demand(on: node, membership)) {
            return "the node fills up slowly with tasks that have no --cpus or --memory"
        }
        if stealer.hasRoom(for: record.spec.resources) { return nil }
        if ownTroubles.contains(.memoryLow) {
            return "the node \(NodeTrouble.memoryLow.predicate())"
        }
        if !stealer.isBackingOff, !stealer.hasRoom(for: part), stealer.pressure?.isDiskFull != true
        {
            return "the node has no room: no GPU has \(partText) free, counting what tasks and "
                + "other programs use ('client nodes --gpus')"
        }
        if stealer.isBackingOff {
            return "the node could not create a container, and will try again within a minute"
        }
        let noRoom = "the node has no room at the moment"
        guard stuckCount > 0 else { return noRoom }
        return "\(noRoom): containers that are stuck in creation (\(stuckCount)) hold its resources"
    }

    /// Describes what `holder`, a reachable node, is currently doing with the task.
    private func progress(on holder: NodeID) -> String {
        if record.latestAttempt?.isStoringOutputs == true {
            return "the program has exited, and the node is storing its outputs"
        }
        if room.waitForVictims != nil {
            return "the node has the task, and waits for the tasks that it preempts to end"
        }
        return fetching(on: holder).map { "the node has the task, and \($0)" }
            ?? "the node has the task"
    }

    /// What the claim's holder is fetching for the task, as a phrase to follow the holder's name.
    private func fetching(on holder: NodeID) -> String? {
        var needs: [String] = []
        if case .image(let name, _) = record.spec.rootfs { needs.append("the image \(name)") }
        if record.spec.files?.inputs != nil
            || record.spec.dependencies.contains(where: { $0.upload != nil })
        {
            needs.append("the input files")
        }
        if record.spec.software?.folders.isEmpty == false { needs.append("the software") }
        needs += record.spec.data.map { "the data set \($0.name)" }
        guard record.state == .claimed, !needs.isEmpty else { return nil }
        guard let missing = missingImage(on: holder) ?? missingInputs else {
            return "is fetching or unpacking " + needs.joined(separator: " and ")
        }
        return "is retrying; \(missing)"
    }

    private var missingInputs: String? { MissingInputs.obstacle(to: record)?.message }

    /// Why a node cannot fetch the task's image, inferred from a failed fetch on this node or from
    /// the task's last attempt.
    private func missingImage(on member: NodeID) -> String? {
        guard let image = record.spec.rootfs.imageDigest,
            member != node || !images.complete.contains(image)
        else { return nil }
        return MissingImage.obstacle(to: record, failures: member == node ? images.failures : [:])
    }

    // MARK: Eligibility

    /// All known reasons, other than lack of room, why a reachable member cannot run the task.
    func obstacles(on member: NodeStatus) -> [Ineligibility] {
        let reasons = lasting(on: member)
        guard reasons != [.noTasks] else { return reasons }
        // Without a lease, this node can't tell a member's lock problem from a lock-wide outage.
        let passing = (troubles(of: member) ?? []).filter {
            $0.stopsWork && !$0.isShortage && (isLeaseHeld || !$0.concernsLock)
        }
        let all = reasons + passing.map(Ineligibility.troubled)
        return all.isEmpty && member.id == node && !takesWork ? [.stopping] : all
    }

    /// Why a node's settings or drain keep it from running the task.
    private func lasting(on member: NodeStatus) -> [Ineligibility] {
        let own = member.id == node ? scheduler.obstacles(to: record.spec) : []
        guard own.isEmpty, let metadata = metadata(of: member) else { return own }
        return Eligibility.reasons(against: record.spec, on: metadata)
    }

    /// Whether a member's eligibility is confirmed, not merely assumed.
    private func isConfirmed(_ member: NodeStatus) -> Bool {
        member.id == node
            || metadata(of: member).map { Eligibility.isConfirmed(record.spec, on: $0) } ?? false
    }

    private func troubles(of member: NodeStatus) -> [NodeTrouble]? {
        member.id == node ? ownTroubles : metadata(of: member).flatMap(NodeTrouble.advertised)
    }

    private func metadata(of member: NodeStatus) -> NodeMetadata? {
        membership.member(member.id)?.metadata
    }
}

extension [NodeStatus] {
    /// The members without those whose name has passed to another, as when a node is reinstalled.
    ///
    /// Every reachable member stays. If none has the name, a dead member stands for it, since that
    /// may return.
    var withoutReplaced: [NodeStatus] {
        let reachable = filter { $0.state == .alive || $0.state == .suspect }
        guard reachable.count < count else { return self }
        var names = Set(reachable.map(\.name))
        var kept = Set(reachable.map(\.id))
        for member in filter({ $0.state == .dead }) + self where names.insert(member.name).inserted
        {
            kept.insert(member.id)
        }
        return filter { kept.contains($0.id) }
    }
}
