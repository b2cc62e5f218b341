import CRDT
package import Gossip
package import Lock
package import Messaging
package import Model
package import Table

/// Carries out an operator's request to force a new quorum, after a majority of the voters is lost
/// permanently.
package struct RecoverOperation: Sendable {
    private var request: RequestID?

    /// Starts a new generation of the lock on this node, from its task table.
    ///
    /// Refused while a majority of the voters looks alive, or any reachable node is in contact with
    /// a majority.
    package mutating func start(
        for request: RequestID, _ phase: Lifecycle.Phase, _ membership: Membership,
        _ lock: LockNode, _ table: TaskTable, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard self.request == nil, phase == .active else {
            throw Refusal(
                .conflict, "this node is already recovering the lock, or is shutting down")
        }
        // The poll cannot reach refused nodes, which may have a majority of their own.
        let refused = membership.refusedMembers.map(\.name).sorted()
        guard refused.isEmpty else {
            throw Refusal(
                .conflict,
                "the lock may still work on \(NameList(refused).nodes), whose release this node "
                    + "refuses; \(Membership.upgradeRemedy), or restart this daemon if they are lost"
            )
        }
        if let obstacle = lock.recoveryRefusal(at: now) {
            throw Refusal(.conflict, describe(obstacle, membership, lock, at: now))
        }
        self.request = request
        return [.lock(.recover(LockRecovery(from: table, ringChanges: membership.ringChanges)))]
    }

    /// Logs that some node has recovered the lock as a new generation, and answers the client, if
    /// one is waiting.
    mutating func succeeded(_ generation: UInt32) -> [Action] {
        let text = "the lock was recovered as generation \(generation); earlier ones are invalid"
        let reply: [Action] = request.take().map { [.reply($0, .accepted)] } ?? []
        return [.notice(.warning, text)] + reply
    }

    /// Refuses the request with the reason that the recovery poll found.
    mutating func refused(
        _ obstacle: RecoveryRefusal, _ membership: Membership, _ lock: LockNode, at now: Instant
    ) -> [Action] {
        guard let request = request.take() else { return [] }
        return [.refuse(request, Refusal(.conflict, describe(obstacle, membership, lock, at: now)))]
    }

    private func describe(
        _ obstacle: RecoveryRefusal, _ membership: Membership, _ lock: LockNode, at now: Instant
    ) -> String {
        let name = membership.displayName
        switch obstacle {
        case .noGenerationLeft:
            return "the lock can't be recovered: its generation counter is exhausted, which means "
                + "that a node has reported a false value; start a new cluster"
        case .lostLog:
            return
                "this node has lost its copy of the lock's log and does not know the voters; run "
                + "the recovery on another member, or stop the other members first"
        case .voters(let count, let total):
            // List the voters in the advice: only they can detect that another voter lost its vote.
            let voters = lock.voters.map(name).joined(separator: ", ")
            let advice =
                lock.voters.contains(membership.id)
                ? "try again in a few minutes" : "run the recovery on one of the voters: \(voters)"
            return "\(count) of \(total) voters are reachable, so the lock needs no recovery; wait "
                + "for them to elect a leader; if some can no longer vote, stop their daemons, or "
                + advice
        case .survivor(let node):
            return "the recovery must run on node \(name(node)), which is reachable, so that there "
                + "are never two locks; run it there, or stop that daemon first"
        case .inTouch(let node):
            let subject = node == membership.id ? "this node" : "node \(name(node))"
            let left = node == membership.id ? lock.session.map { $0.leaseUntil - now } : nil
            let when = left.map { "in \($0.secondsRoundedUp) s, when its lease has expired" }
            return
                "\(subject) has had recent contact with a majority of the lock's voters; recover "
                + "only if they are permanently lost, and in that case try again "
                + (when ?? "in a few minutes")
        case .silent(let node):
            return "node \(name(node)) is reachable, but has not confirmed that the lock may be "
                + "recovered; try again, or stop its daemon first"
        }
    }
}

extension LockRecovery {
    /// Collects all claims and outcomes from the task table.
    fileprivate init(from table: TaskTable, ringChanges: [KeyRingChange]) {
        self.init()
        self.ringChanges = ringChanges
        for record in table.records {
            if let close = record.close {
                closes.append(
                    Close(
                        task: record.id, birth: record.birth, token: close.token,
                        outcome: close.outcome))
            } else if let attempt = record.latestAttempt {
                attempts.append(
                    Attempt(
                        task: record.id, birth: record.birth, token: attempt.token,
                        session: attempt.session, node: attempt.node,
                        isLive: !attempt.phase.isTerminal,
                        waits: record.spec.onPartition != .rerun || record.spec.restart == .never,
                        count: attempt.count, end: attempt.end ?? .loss,
                        isLastAttempt: !record.spec.runsAgain(after: .loss, attempt.count)))
            }
        }
        for origin in table.collected.origins {
            collected += table.collected.intervals(of: origin).map { interval in
                let first = BirthDot(origin: BootID(origin), sequence: interval.lowerBound)
                return (first, interval.upperBound)
            }
        }
        collected += table.settledChunks
    }
}
