import Administration
import Execution
package import Gossip
package import Lock
package import Messaging
import Model
package import Scheduling
import Table

/// Builds the status of tasks and members that clients see.
package enum StatusReport {
    /// Every member, in order of IDs; `isActive` says whether this node takes work.
    package static func members(
        _ membership: Membership, _ lock: LockNode, _ holders: HolderIndex, isActive: Bool,
        ownTroubles: [NodeTrouble]
    ) -> [NodeStatus] {
        let voters = Set(lock.voters)
        let leader = lock.leader
        return membership.members.map { member in
            let usage = holders[member.id]
            // A shared GPU counts as taken.
            var reserved = usage.resources.withoutPart
            if usage.resources.gpuMebibytes > 0 {
                let shared = UInt32(clamping: holders.load(of: member).sharedCardCount)
                reserved.counts = reserved.counts + ResourceCounts([ResourceCounts.gpu: shared])
            }
            let troubles =
                member.id == membership.id
                ? ownTroubles : NodeTrouble.advertised(by: member.metadata)
            let faults = member.faults.compactMap(\.code).filter { $0 != .linkClosed }
            let problems =
                troubles.map { $0.map(\.code) + faults }?.filter(\.isFailure)
                .reduce([]) { $0.contains($1) ? $0 : $0 + [$1] } as [ClusterHealth.Finding.Code]?
            let offers = NodeAbilities.offers(of: member.metadata)
            return NodeStatus(
                id: member.id, name: member.name, address: member.address,
                state: MemberState(member.state),
                isEligible: member.state == .alive && member.metadata.isEligible
                    && (member.id != membership.id || isActive)
                    && troubles?.contains(where: \.stopsWork) != true,
                isVoter: voters.contains(member.id),
                // The lock still names a dead leader until a new one is elected.
                isLeader: leader == member.id && member.state.isInReach,
                runningCount: usage.count, capacity: member.metadata.capacity,
                reserved: reserved, incarnation: member.incarnation,
                version: member.metadata.version, labels: member.metadata.labels,
                allowsOutbound: offers?.outbound, enforcesLimits: offers?.limits,
                eviction: membership.evictionStatus(of: member.id),
                drain: member.state == .left || member.state == .evicted
                    ? nil : member.metadata.drain,
                problems: member.state.isInReach ? problems : nil, faults: member.faults,
                allowsHostNetwork: NodeAbilities.allowsHostNetwork(member.metadata),
                architecture: member.metadata.report?.architecture)
        }
    }

    /// Builds a task's status, including its attempts.
    static func task(_ record: TaskRecord, _ membership: Membership) -> TaskStatus {
        let attempt = record.latestAttempt
        let isQueued = record.state == .queued
        let reason = record.outcomeWithOutputs?.reason ?? attempt?.reason ?? ""
        var status = TaskStatus(
            id: record.id, state: record.state, spec: record.spec,
            node: isQueued ? nil : attempt?.node,
            exit: record.outcome?.exit ?? (isQueued ? nil : attempt?.reportedExit),
            attempt: attempt.map(record.number) ?? 0,
            isCancelRequested: record.isCancelRequested,
            isUnconfirmed: record.state.isTerminal && record.outcome == nil,
            submitted: record.submitted, reason: reason.message)
        status.cause = reason.cause
        status.changes = TaskChange.all(of: record)
        status.nodeName = status.node.flatMap { membership.member($0)?.name }
        (status.token, status.started) = (attempt?.token, attempt?.started)
        status.ended = attempt?.ended ?? record.closed
        // Fall back to the attempt's reason: the task's outcome lacks notes on unenforced limits.
        if status.reason.isEmpty, let attempt, attempt.phase != .lost {
            status.reason = attempt.reason.message
        }
        if status.state.isTerminal { status.outputs = reason.outputs }
        // Show the record's checkpoints, which may be newer than the one in the outputs.
        status.outputs.checkpoint = nil
        status.checkpoint = record.checkpoints.first
        status.previousCheckpoint = record.checkpoints.dropFirst().first
        (status.setAside, status.checkpointRemark) = (record.setAside, record.checkpointRemark)
        status.checkpointWarning = record.knownCheckpoints.warning(of: status.state)
        status.usage = attempt?.usage
        if !isQueued { status.gpus = reason.gpus ?? attempt?.reason.gpus }
        status.completeAttempt = record.completeAttempt.map(record.number)
        // A row without a session stands in for a lost one, which a peer may have had after all.
        status.attempts = record.attempts
            .filter { $0.session != SessionID.none || record.row($0.token) == $0 }
            .map { self.attempt($0, of: record, membership) }
        return status
    }

    /// Builds one attempt's status.
    static func attempt(
        _ row: AttemptRow, of record: TaskRecord, _ membership: Membership
    ) -> AttemptStatus {
        let isOvertaken =
            !row.phase.isTerminal
            && (row.token != record.latestAttempt?.token || record.outcome != nil)
        return AttemptStatus(
            number: record.number(of: row), token: row.token, node: row.node,
            nodeName: membership.member(row.node)?.name, phase: isOvertaken ? .lost : row.phase,
            exit: row.reportedExit, claimed: row.claimed, started: row.started, ended: row.ended,
            reason: isOvertaken
                ? "its node was lost before it reported an exit" : row.reason.message,
            start: row.reason.start, preemptedFor: row.reason.preempted?.task,
            outputs: record.spec.files != nil || row.outputs.files != nil
                ? row.outputs : AttemptOutputs(),
            gpus: row.reason.gpus,
            folder: record.keptFolders[row.token].map {
                KeptFolderStatus(
                    entry: $0, name: record.name(ofFolder: row.token),
                    isResult: record.resultFolder == $0)
            })
    }
}

extension AttemptRow {
    /// The exit that clients see; withheld until the attempt's outputs are stored.
    fileprivate var reportedExit: ExitStatus? { isStoringOutputs ? nil : exit }
}

extension CheckpointRegister {
    /// The checkpoint failure to warn of; for a completed task, only a failure of the final
    /// checkpoint counts.
    ///
    /// A successful final checkpoint hides earlier failures, even if it found no changes.
    fileprivate func warning(of state: TaskState) -> CheckpointFailure? {
        guard state == .complete, let note, !checkpoints.isEmpty else { return warning }
        return lastSequence(of: note.token) == Checkpoint.finalSequence ? warning : nil
    }
}
