import Administration
import Execution
package import Gossip
package import Lock
package import Messaging
package import Model
package import Scheduling
package import Table

/// The checks behind `ClusterHealth`; each tests one thing and describes its finding.
package struct HealthChecks {
    typealias Finding = ClusterHealth.Finding

    /// The most software versions listed in one message.
    private static let versionsMax = 4

    let id: NodeID
    let configuration: any ReportSettings
    let lock: LockNode
    let table: TaskTable
    let scheduler: Scheduler
    let clock: NodeClock
    /// The members that have not left and were not evicted, in order of their names.
    let members: [MemberInfo]
    /// The members that are refused for their release, in order of their names.
    let tooOld: [MemberInfo]
    /// Why this node is not a member; `nil` if it is one.
    let nonMemberRefusal: Refusal?
    let quorumLoss: QuorumLoss?
    let takesWork: Bool
    let ownTroubles: [NodeTrouble]
    let now: Instant

    /// Captures the node state that the checks read.
    package init(
        _ configuration: any ReportSettings, _ membership: Membership, _ lock: LockNode,
        _ table: TaskTable,
        _ scheduler: Scheduler, _ clock: NodeClock, takesWork: Bool,
        ownTroubles: [NodeTrouble], at now: Instant
    ) {
        (self.configuration, self.lock, self.table) = (configuration, lock, table)
        (self.scheduler, self.clock) = (scheduler, clock)
        (self.takesWork, self.ownTroubles, self.now) = (takesWork, ownTroubles, now)
        (id, nonMemberRefusal) = (membership.id, membership.nonMemberRefusal)
        members = membership.members.filter { $0.state != .left && $0.state != .evicted }
            .sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        tooOld = membership.refusedMembers.sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        quorumLoss = QuorumLoss(diagnosing: lock, membership)
    }

    /// A reachable node's problems, omitting lock problems while the whole lock is down.
    ///
    /// The result is `nil` if the node has no room to report problems.
    func troubles(of member: MemberInfo) -> [NodeTrouble]? {
        let all = member.id == id ? ownTroubles : NodeTrouble.advertised(by: member.metadata)
        return isLockWorking ? all : all?.filter { !$0.concernsLock }
    }

    /// The reachable members that take tasks.
    var workers: [MemberInfo] {
        members.filter {
            $0.state.isInReach && $0.metadata.isEligible
                && ($0.id != id || takesWork) && !$0.has([.udpClosedInLargeCluster])
                && troubles(of: $0)?.contains(where: \.stopsWork) != true
        }
    }

    var findings: [Finding] {
        if let refusal = nonMemberRefusal {
            let remedy = "ask another node, or run 'daemon join' with a new --data-dir"
            return [Finding(code: .notMember, message: refusal.message, remedy: remedy, nodes: [])]
        }
        let cluster: [Finding?] = [tooOldNodes, lockFinding, noWorkers, deadNodes, heldTasks]
        let others: [Finding?] = [
            clocks, suspects, voters, versions, silentNodes, nodesWithoutTasks, mixedHostNetwork,
            expiringResults, crowdedHistory,
        ]
        let options = OptionComparison(nodes: members.filter(\.state.isInReach).map(\.metadata))
        let rest = others.compactMap { $0 } + drains + options.findings
        let machines = MachineFindings(node: id, members: members.filter(\.state.isInReach))
        return cluster.compactMap { $0 } + nodeTroubles + machines.findings + rest
    }

    // MARK: The lock

    private var hasQuorum: Bool { quorumLoss == nil }

    /// Whether `lockFinding` is `nil`, without building its text.
    private var isLockWorking: Bool {
        hasQuorum && !lock.isRecovering && lock.holdsLease(at: now) && stalledLock == nil
    }

    /// Why the lock cannot grant this node a task.
    private var lockFinding: Finding? {
        if let loss = quorumLoss {
            let absent = members.filter { lock.voters.contains($0.id) && !$0.state.isInReach }
            return finding(.noQuorum, absent, loss.description, loss.remedy)
        }
        if let wait = lock.recoveryWait(at: now) {
            let left = wait.timeLeft.map { " (about \($0.secondsRoundedUp) s left)" } ?? ""
            let remedy = wait.remedy ?? "wait: tasks then start by themselves"
            return finding(.recovering, [], wait.reason + left, remedy)
        }
        guard !lock.holdsLease(at: now) else { return stalledLock }
        return Finding(
            code: .noLease,
            message: "node \(configuration.name) has no lease from the lock, and starts no task",
            remedy: "if it has just started, wait a few seconds; otherwise read its log, and check "
                + "its network and its CPU", nodes: [configuration.name])
    }

    /// Detects a stalled lock: voters with hung disks renew leases, but commit nothing.
    private var stalledLock: Finding? {
        guard let since = lock.unansweredSince, now - since > configuration.lock.leaseLength else {
            return nil
        }
        let seconds = Int((now - since).seconds)
        return finding(
            .lockStalled, members.filter { lock.voters.contains($0.id) },
            "the lock has not answered a request of node \(configuration.name) for \(seconds) s",
            "check the voters' disks, which may be full, slow or hanging")
    }

    private var voters: Finding? {
        let voters = lock.voters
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
        let troubled = members.filter {
            $0.state.isInReach && $0.metadata.isEligible && troubles(of: $0)?.isEmpty == false
        }
        let remedy =
            if !drained.isEmpty {
                "run 'client nodes resume \(argument(drained))'"
            } else if !troubled.isEmpty {
                "see below what keeps \(list(troubled)) from working, or add a node"
            } else {
                "add a node, or restart one without --no-tasks "
                    + OptionChange(
                        "no-tasks", to: "",
                        on: Array(members.filter(\.state.isInReach).map(\.name).sorted().prefix(1))
                    ).hint
            }
        return finding(.noWorkers, drained, "no reachable node accepts tasks", remedy)
    }

    private var nodesWithoutTasks: Finding? {
        let idle = members.filter {
            $0.state.isInReach && !Eligibility.runsTasks($0.metadata)
        }
        guard !idle.isEmpty else { return nil }
        return finding(.noTasks, idle, "\(subject(idle)) running with --no-tasks", nil)
    }

    /// Reports dead nodes, except drained ones, which count as in maintenance.
    private var deadNodes: Finding? {
        let dead = members.filter {
            $0.state == .dead && $0.metadata.drain?.isComplete != true && !tooOld.contains($0)
        }
        guard !dead.isEmpty else { return nil }
        // Without quorum, this node may be the one cut off, and healthy nodes look dead.
        guard hasQuorum else {
            return finding(
                .nodeDead, dead, "\(subject(dead)) unreachable from \(configuration.name)",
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
            guard member.state == .dead, !tooOld.contains(member) else { return false }
            let held = scheduler.holders.tasks(of: member.id).count { task in
                table.record(task).map(scheduler.voids.waitsForHolder) ?? false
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

    // MARK: Versions

    private var tooOldNodes: Finding? {
        guard !tooOld.isEmpty else { return nil }
        let names = NameList(tooOld.map { "\($0.name) (\($0.metadata.version))" })
        return finding(
            .nodeTooOld, tooOld,
            "node \(configuration.name) runs \(configuration.version), and refuses \(names.nodes): "
                + "a running cluster upgrades only one release at a time", Membership.upgradeRemedy)
    }

    private var versions: Finding? {
        let others = members.filter {
            $0.metadata.version != configuration.version && !tooOld.contains($0)
        }
        guard !others.isEmpty else { return nil }
        let releases = Dictionary(grouping: members, by: \.metadata.version).sorted {
            $0.key < $1.key
        }
        let shown = releases.map { "\($0.key) on \(list($0.value))" }
        let rest = shown.count - HealthChecks.versionsMax
        let text =
            "the nodes run different versions ("
            + shown.prefix(HealthChecks.versionsMax).joined(separator: "; ")
            + (rest > 0 ? "; and \(rest) more)" : ")")
        return finding(.mixedVersions, others, text, "finish the upgrade")
    }

    private var silentNodes: Finding? {
        let silent = members.filter { $0.state == .alive && troubles(of: $0) == nil }
        guard !silent.isEmpty else { return nil }
        return finding(
            .stateUnknown, silent,
            "the state of \(list(silent)) is unknown: its labels leave no room to report a full "
                + "disk or a broken runtime",
            "read the daemon's log there, or shorten the labels")
    }

    // MARK: Node problems

    private var nodeTroubles: [Finding] {
        var affected: [NodeTrouble: [MemberInfo]] = [:]
        for member in members where member.state.isInReach {
            for trouble in troubles(of: member) ?? [] {
                affected[trouble, default: []].append(member)
            }
        }
        return NodeTrouble.allCases.compactMap { trouble in
            guard let nodes = affected[trouble] else { return nil }
            let isPlural = nodes.count > 1
            var found = finding(
                trouble.code, nodes, "\(list(nodes)) \(trouble.predicate(isPlural: isPlural))",
                remedy(for: trouble, on: isPlural ? "each of them" : nodes[0].name))
            found.isPeersOwn = !nodes.contains { $0.id == id }
            return found
        }
    }

    /// The remedy for a node's problem.
    ///
    /// If the node lost its right to vote and the lock is down, the advice is to keep the node's
    /// data directory, which may hold the last copy of the cluster's state.
    private func remedy(for trouble: NodeTrouble, on name: String) -> String? {
        guard trouble == .voteLost, !isLockWorking else { return trouble.remedy(on: name) }
        return
            "keep the data directory of \(name), which may be the last copy; start the voters, or "
            + "run 'daemon recover-lock' if they are permanently lost"
    }

    /// Reports the small skew that holds back timed tasks; nodes report a larger one as a fault.
    private var clocks: Finding? {
        let remedy = "synchronize the nodes' clocks, for example with NTP"
        if let problem = clock.agreement.problem(of: configuration.name) {
            return finding(.clockSkew, members.filter { $0.id == id }, problem, remedy)
        }
        let skewed = clock.agreement.skewedPeers(own: clock.wall.time(at: now), at: now)
        let nodes = members.filter { node in
            skewed.contains(node.id) && !node.faults.contains { $0.kind == .clockOff }
        }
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

    /// Formats node names as "node a" or "nodes a, b".
    private func list(_ nodes: [MemberInfo]) -> String { NameList(nodes.map(\.name)).nodes }

    private func subject(_ nodes: [MemberInfo]) -> String {
        "\(list(nodes)) \(nodes.count == 1 ? "is" : "are")"
    }

    /// The NODE argument for a suggested command: the node's name, or its ID if the name is not
    /// unique; the placeholder `NODE` if there are several nodes.
    private func argument(_ nodes: [MemberInfo]) -> String {
        guard nodes.count == 1, let only = nodes.first else { return "NODE" }
        return members.count { $0.name == only.name } == 1 ? only.name : "\(only.id)"
    }
}
