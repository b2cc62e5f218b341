import Gossip
import Lock
import Model

/// The rules behind `ClusterHealth`: each looks at one thing, and words what it finds.
struct HealthChecks {
    typealias Finding = ClusterHealth.Finding

    /// How many nodes a message names.
    private static let namesMax = 8

    private let node: Node
    private let now: Instant
    /// The members that have not left and were not evicted, in order of their names.
    let members: [MemberInfo]

    init(of node: Node, at now: Instant) {
        self.node = node
        self.now = now
        members = node.membership.members.filter { $0.state != .left && $0.state != .evicted }
            .sorted { ($0.name, $0.id) < ($1.name, $1.id) }
    }

    /// The reachable members that take tasks.
    var workers: [MemberInfo] {
        members.filter {
            $0.state.isInReach && $0.metadata.isEligible
                && ($0.id != node.id || node.lifecycle.takesWork && !isDiskFull)
        }
    }

    var findings: [Finding] {
        if let refusal = node.hindrance {
            let remedy = "run 'daemon join' with an empty data directory, or ask another node"
            return [Finding(code: .notMember, message: refusal.message, remedy: remedy, nodes: [])]
        }
        let checks: [Finding?] = [
            lockFinding, noWorkers, deadNodes, heldTasks, disk, blobStore, vote, clocks, suspects,
            voters, versions,
        ]
        return checks.compactMap { $0 } + drains
    }

    // MARK: The lock

    private var hasQuorum: Bool { QuorumLoss(node.lock, node.membership) == nil }

    private var lockFinding: Finding? {
        if let loss = QuorumLoss(node.lock, node.membership) {
            let absent = members.filter { node.lock.voters.contains($0.id) && !$0.state.isInReach }
            return finding(.noQuorum, absent, loss.description, loss.remedy)
        }
        if let wait = WaitReport(node, at: now).lockWait, wait.kind == .recovery {
            let left = wait.timeLeft.map { " (about \($0.secondsRoundedUp) s left)" } ?? ""
            let remedy = wait.remedy ?? "wait: tasks then start by themselves"
            return finding(.recovering, [], wait.reason + left, remedy)
        }
        guard !node.lock.holdsLease(at: now) else { return stalledLock }
        return local(
            .noLease, "has no lease from the lock, and starts no task",
            "if it has just started, wait a few seconds; otherwise read its log, and check its "
                + "network and its CPU")
    }

    /// Voters whose disks hang still renew leases, but commit nothing.
    private var stalledLock: Finding? {
        guard let seconds = overdueSeconds(since: node.lock.unansweredSince) else { return nil }
        return finding(
            .lockStalled, members.filter { node.lock.voters.contains($0.id) },
            "the lock has not answered a request of node \(node.configuration.name) for \(seconds) s",
            "run 'client health' on the voters: their disks may be full, slow or hanging")
    }

    /// How long something has been unanswered, if that is longer than a lease.
    private func overdueSeconds(since start: Instant?) -> Int? {
        guard let start, now - start > node.configuration.lock.leaseLength else { return nil }
        return Int((now - start).seconds)
    }

    private var voters: Finding? {
        let voters = node.lock.voters
        guard hasQuorum, !voters.isEmpty else { return nil }
        let wanted = VoterChoice.voterCount(among: members.count)
        if voters.count < wanted, members.count(where: { $0.state.isInReach }) >= wanted {
            let text = "the lock is adding voters: \(voters.count) of \(wanted) so far"
            return finding(.votersPending, [], text, "wait for that before you stop a voter")
        }
        guard members.count < 3, let voter = members.first(where: { [$0.id] == voters }) else {
            return nil
        }
        return finding(
            .fewNodes, [voter], "all work stops if node \(voter.name), the only voter, fails",
            "run at least three nodes to survive a failure")
    }

    // MARK: Members

    private var noWorkers: Finding? {
        guard workers.isEmpty else { return nil }
        let drained = members.filter { $0.state.isInReach && $0.metadata.drain != nil }
        let remedy =
            drained.isEmpty
            ? "add a node, or restart one without --no-tasks"
            : "run 'client nodes resume \(argument(drained))'"
        let isOnlyDisk = drained.isEmpty && isDiskFull && node.configuration.takesTasks
        return finding(
            .noWorkers, drained, "no reachable node accepts tasks", isOnlyDisk ? nil : remedy)
    }

    /// A node that went down after it was drained is in maintenance, and is not among them.
    private var deadNodes: Finding? {
        let dead = members.filter { $0.state == .dead && $0.metadata.drain?.isComplete != true }
        guard !dead.isEmpty else { return nil }
        // From a minority, nodes that are working fine look dead.
        guard hasQuorum else {
            return finding(
                .nodeDead, dead, "\(subject(dead)) unreachable from \(node.configuration.name)",
                "run 'client health' on other machines too: this node may be the one that is cut off"
            )
        }
        return finding(
            .nodeDead, dead, "\(subject(dead)) dead",
            "start the daemon again; if the machine will not return, run 'client nodes evict "
                + "\(argument(dead))'")
    }

    private var heldTasks: Finding? {
        guard hasQuorum else { return nil }
        var count = 0
        let holders = members.filter { member in
            guard member.state == .dead else { return false }
            let held = node.scheduler.holders.tasks(of: member.id).count { task in
                node.table.record(task).map(node.scheduler.waitsForHolder) ?? false
            }
            count += held
            return held > 0
        }
        guard count > 0 else { return nil }
        return finding(
            .tasksHeld, holders,
            "\(counted(count, "task")) with --on-partition wait \(count == 1 ? "is" : "are") held "
                + "by \(list(holders))",
            "start the daemon again; or make sure that the machine is off, and run 'client nodes "
                + "forget \(argument(holders))'")
    }

    private var suspects: Finding? {
        let suspects = members.filter { $0.state == .suspect && $0.metadata.drain == nil }
        guard !suspects.isEmpty else { return nil }
        return finding(
            .nodeSuspect, suspects, "\(subject(suspects)) not answering, and may have failed", nil)
    }

    private var drains: [Finding] {
        func having(isComplete: Bool, isUp: Bool) -> [MemberInfo] {
            members.filter {
                $0.metadata.drain?.isComplete == isComplete && $0.state.isInReach == isUp
            }
        }
        func note(_ code: Finding.Code, _ nodes: [MemberInfo], _ state: String, _ remedy: String)
            -> Finding?
        {
            guard let reason = nodes.first?.metadata.drain?.reason else { return nil }
            let isShared =
                !reason.isEmpty && nodes.allSatisfy { $0.metadata.drain?.reason == reason }
            return finding(
                code, nodes, "\(subject(nodes)) \(state)\(isShared ? " (\(reason))" : "")",
                "\(remedy) 'client nodes \(code == .draining ? "drain" : "resume") \(argument(nodes))'"
            )
        }
        return [
            note(.draining, having(isComplete: false, isUp: true), "draining", "follow it with"),
            note(.drained, having(isComplete: true, isUp: true), "drained", "when done, run"),
            note(
                .maintenance, having(isComplete: true, isUp: false), "down for maintenance",
                "when done, start the daemon and run"),
        ].compactMap { $0 }
    }

    private var versions: Finding? {
        let own = (node.configuration.features, node.configuration.version)
        let others = members.filter { ($0.metadata.features, $0.metadata.version) != own }
        guard !others.isEmpty else { return nil }
        let older =
            node.features.isOpen(own.0) ? [] : others.filter { $0.metadata.features < own.0 }
        guard older.isEmpty else {
            return finding(
                .mixedVersions, older,
                "\(subject(older)) on an older version, so newer features are off",
                "upgrade the nodes one at a time")
        }
        return finding(
            .mixedVersions, others,
            "\(subject(others)) on another version than \(node.configuration.name) (\(own.1))",
            "finish the upgrade")
    }

    // MARK: This node

    private var isDiskFull: Bool { node.scheduler.stealer.pressure?.isDiskFull == true }

    private var disk: Finding? {
        if let seconds = overdueSeconds(since: node.pending.tickets.awaited?.since) {
            return local(
                .diskFailing, "has waited \(seconds) s for a write to its data directory",
                "check that disk and what else uses it, or stop the daemon")
        }
        guard isDiskFull || node.table.writes.refused != nil else { return nil }
        return local(
            .diskFailing, "can't write to its data directory: the disk is full or failing",
            "free space, for example with 'client image prune', or read the daemon's log")
    }

    /// Below its budget the store makes room by itself.
    private var blobStore: Finding? {
        let stored = node.trees.stored
        guard let budget = stored.budgetBytes, stored.usedBytes > budget else { return nil }
        return local(
            .blobStoreFull,
            "stores more task files than --files-max allows, and may refuse uploads",
            "restart it with a larger --files-max, or cancel queued tasks with large inputs")
    }

    private var vote: Finding? {
        guard node.lock.isForsworn else { return nil }
        return local(
            .voteLost, "can no longer vote: its data directory was copied, restored or damaged",
            "run 'daemon leave' on it, and join again with an empty data directory")
    }

    /// Nodes compare clocks only while a schedule or a start time depends on them.
    private var clocks: Finding? {
        let remedy = "synchronize the nodes' clocks, for example with NTP"
        if let problem = node.clock.agreement.problem(of: node.configuration.name) {
            return finding(.clockSkew, members.filter { $0.id == node.id }, problem, remedy)
        }
        let skewed = node.clock.agreement.skewedPeers(own: node.clock.wall.time(at: now), at: now)
        let nodes = members.filter { skewed.contains($0.id) }
        guard !nodes.isEmpty else { return nil }
        let text =
            "the clock of \(list(nodes)) is more than \(Int(ClockReadings.tolerance.seconds)) s "
            + "off, so no timed task starts there"
        return finding(.clockSkew, nodes, text, remedy)
    }

    // MARK: Wording

    private func finding(
        _ code: Finding.Code, _ nodes: [MemberInfo], _ message: String, _ remedy: String?
    ) -> Finding {
        Finding(code: code, message: message, remedy: remedy, nodes: nodes.map(\.name))
    }

    private func local(_ code: Finding.Code, _ predicate: String, _ remedy: String) -> Finding {
        let name = node.configuration.name
        return Finding(
            code: code, message: "node \(name) \(predicate)", remedy: remedy, nodes: [name])
    }

    /// "node a", or "nodes a, b".
    private func list(_ nodes: [MemberInfo]) -> String {
        let names = nodes.prefix(HealthChecks.namesMax).map(\.name).joined(separator: ", ")
        let rest = nodes.count - HealthChecks.namesMax
        return
            "\(nodes.count == 1 ? "node" : "nodes") \(names)\(rest > 0 ? " and \(rest) more" : "")"
    }

    private func subject(_ nodes: [MemberInfo]) -> String {
        "\(list(nodes)) \(nodes.count == 1 ? "is" : "are")"
    }

    /// What names the nodes in a command; a replaced machine shares its name with its successor.
    private func argument(_ nodes: [MemberInfo]) -> String {
        guard nodes.count == 1, let only = nodes.first else { return "NODE" }
        return members.count { $0.name == only.name } == 1 ? only.name : "\(only.id)"
    }
}
