package import Gossip
package import Lock
package import Messaging

/// A majority of the lock's voters is unreachable from this node, or can no longer vote.
package struct QuorumLoss: CustomStringConvertible {
    /// The names of the unreachable voters.
    private let unreachable: [String]
    /// How many voters there are; 0 when this node does not know.
    private let total: Int
    /// The names of the nodes that are reachable but can no longer vote, and so contribute to the
    /// quorum loss.
    private var voteless: [String] = []
    /// Whether an unreachable voter runs, and is refused for its release.
    private let isVoterTooOld: Bool

    /// Detects a quorum loss; `nil` while a majority is reachable, or no voter is known.
    package init?(_ lock: borrowing LockNode, _ membership: borrowing Membership) {
        let voters = lock.voters
        let missing = voters.filter { $0 != membership.id && !membership.isReachable($0) }
        total = voters.count
        guard total > 0, total - missing.count <= total / 2 else { return nil }
        isVoterTooOld = membership.refusedMembers.contains { missing.contains($0.id) }
        unreachable = missing.map { membership.displayName(of: $0) }.sorted()
    }

    /// Detects a quorum loss for diagnostics.
    ///
    /// Besides unreachable voters, it detects two effects of restoring a backup: voters may have
    /// lost the right to vote, and this node may be unable to learn who the voters are.
    package init?(diagnosing lock: borrowing LockNode, _ membership: borrowing Membership) {
        let plain = QuorumLoss(lock, membership)
        guard lock.session == nil else {
            guard let plain else { return nil }
            self = plain
            return
        }
        let (voters, members) = (lock.voters, membership.members)
        let lost = members.filter { member in
            guard member.id != membership.id else { return lock.isPermanentNonVoter }
            return member.state.isInReach
                && NodeTrouble.advertised(by: member.metadata)?.contains(.voteLost) == true
        }
        let missing =
            voters.isEmpty
            ? members.filter { $0.state == .dead }.map(\.id)
            : voters.filter { $0 != membership.id && !membership.isReachable($0) }
        let ableCount = voters.count - missing.count - lost.count { voters.contains($0.id) }
        let isLost =
            voters.isEmpty
            ? lock.isPermanentNonVoter || !missing.isEmpty : ableCount <= voters.count / 2
        guard isLost else { return nil }
        isVoterTooOld = membership.refusedMembers.contains { missing.contains($0.id) }
        total = voters.count
        unreachable = missing.map { membership.displayName(of: $0) }.sorted()
        voteless = lost.map(\.name).sorted()
    }

    /// The text "waiting for lock quorum", followed by the causes in parentheses.
    package var description: String {
        var causes: [String] = []
        if total == 0 {
            causes.append("no voter answers")
        } else if !unreachable.isEmpty {
            let state = isVoterTooOld ? "unreachable or too old" : "unreachable"
            causes.append("\(unreachable.count) of \(total) voters \(state)")
        }
        if !voteless.isEmpty { causes.append("\(NameList(voteless).nodes) can no longer vote") }
        return "waiting for lock quorum (\(causes.joined(separator: "; ")))"
    }

    /// Advice for the operator on restoring the quorum.
    ///
    /// Forcing a quorum while the voters run elsewhere makes two clusters. A node without a vote
    /// may force a quorum only if all other daemons are stopped.
    package var remedy: String {
        guard !isVoterTooOld else { return Membership.upgradeRemedy }
        let place =
            voteless.isEmpty
            ? "a surviving node"
            : "a node that can still vote; if there is none, stop all daemons but one, and run it "
                + "there"
        let recover = "run 'daemon recover-lock' on \(place)"
        guard !unreachable.isEmpty else {
            return "if no other voter exists that is only down or cut off, \(recover)"
        }
        let they = unreachable.count == 1 ? "it is" : "they are"
        return
            "start or reconnect \(NameList(unreachable).nodes); only if \(they) permanently lost "
            + "and switched off, \(recover)"
    }

    /// The quorum loss as a task's wait reason.
    package var wait: WaitReason { WaitReason(.noQuorum, description, remedy: remedy) }

    static func describeWait(_ lock: LockNode, _ membership: Membership) -> String {
        QuorumLoss(diagnosing: lock, membership)?.description ?? "waiting for the lock's voters"
    }
}
