import Administration
package import Gossip
package import Messaging
package import Model

/// Warns of misconfigured members and a failing disk, without repeating itself.
package struct OperatorWarnings: Sendable {
    /// How often failed writes are logged.
    private static let diskWarningInterval: Duration = .seconds(30)

    private let node: NodeID
    private let name: String
    private let profile: TimingProfile
    /// The number of admitted nodes at which to warn of the admission limit.
    private let admittedThreshold: Int
    /// Whether the node can't vote because its data directory was last used on another machine.
    private let isCopy: Bool
    /// The other nodes with this node's name, and whether each clash was logged.
    private(set) var namesakes: [NodeID: Bool] = [:]
    private var reportedProfiles: Set<TimingProfile> = []
    private var isAdmissionLimitReported = false
    /// The number of failed writes since the last disk warning, and when another warning is
    /// allowed.
    private var diskFailures = 0
    private var nextDiskWarning: Instant?

    /// Makes the initial state, in which no warning has been logged.
    package init(node: NodeID, configuration: some ReportSettings, isCopy: Bool) {
        self.node = node
        name = configuration.name
        profile = configuration.profile
        admittedThreshold = configuration.admittedWarned
        self.isCopy = isCopy
    }

    /// Checks the members loaded from disk at startup for name clashes and too many admissions.
    package mutating func started(_ membership: Membership) -> [CommonAction] {
        for member in membership.members { trackName(of: member) }
        return checkAdmissions(membership.admittedCount)
    }

    /// Returns warnings about a member that has joined or changed.
    package mutating func memberChanged(_ member: MemberInfo, admittedCount: Int) -> [CommonAction]
    {
        trackName(of: member)
        return checkProfile(of: member) + checkAdmissions(admittedCount)
    }

    /// Warns once if a message's sender has this node's name.
    package mutating func heard(from member: NodeID, _ membership: Membership) -> [CommonAction] {
        // Skip a restarted member whose known name may be outdated.
        guard namesakes[member] == false, !membership.isOutdated(member) else { return [] }
        namesakes[member] = true
        let text =
            "two nodes are named \(name): this one (\(node)) and \(member); restart one of them "
            + "with another --name, and use their IDs in commands until then"
        return [.notice(.warning, text)]
    }

    /// Warns a node that joined a one-node cluster that there is still only one voter.
    package func joined(_ membership: Membership) -> [CommonAction] {
        let others = membership.members.filter { $0.id != node && $0.state.isInReach }
        guard others.count == 1, let voter = others.first?.name else { return [] }
        let text =
            "a cluster of two nodes does not survive the loss of \(voter), its only voter: tasks "
            + "would stop until it returns or you run 'daemon recover-lock'; add a third node"
        return [.notice(.warning, text)]
    }

    /// Logs a failed disk write, rate-limited.
    package mutating func writeFailed(_ reason: String, at now: Instant) -> [CommonAction] {
        diskFailures += 1
        guard nextDiskWarning.map({ $0 <= now }) ?? true else { return [] }
        let count = diskFailures == 1 ? "" : " (\(diskFailures) writes)"
        diskFailures = 0
        nextDiskWarning = now + OperatorWarnings.diskWarningInterval
        return [.notice(.error, "writing to the data directory failed\(count): \(reason)")]
    }

    /// Says why the node can't use its copy of the lock's log.
    package func voteLost(isPermanent: Bool) -> CommonAction {
        let cause =
            if isCopy {
                "its data directory was used on, or copied from, another machine, which may still "
                    + "be running"
            } else if isPermanent {
                "the disk has lost part of the lock's log"
            } else {
                "the lock's log was written by a newer version; upgrade this node"
            }
        let advice =
            isPermanent
            ? "; keep the data directory, which may be the last copy; if all other voters are "
                + "permanently lost, run 'daemon recover-lock'" : ""
        return .notice(.error, "this node can no longer vote: \(cause)\(advice)")
    }

    /// Records whether `member` has the same name as this node.
    ///
    /// The warning waits until `member` sends a message, since a silent node may just be this
    /// machine's old identity, from before a disk loss.
    private mutating func trackName(of member: MemberInfo) {
        let isNamesake = member.id != node && member.name == name
        namesakes[member.id] = isNamesake ? namesakes[member.id] ?? false : nil
    }

    /// Warns if a peer uses a different `--profile`, since the node with the shorter timeouts may
    /// declare a slow peer dead.
    private mutating func checkProfile(of member: MemberInfo) -> [CommonAction] {
        guard let theirs = member.metadata.profile, member.id != node, member.state == .alive,
            theirs != profile, reportedProfiles.insert(theirs).inserted
        else { return [] }
        let text =
            "node \(member.name) (\(member.id)) runs with --profile \(theirs.rawValue), but this "
            + "node with \(profile.rawValue); restart nodes so that all use the same profile, or "
            + "healthy nodes may be declared dead"
        return [.notice(.warning, text)]
    }

    private mutating func checkAdmissions(_ count: Int) -> [CommonAction] {
        guard !isAdmissionLimitReported, count >= admittedThreshold else { return [] }
        isAdmissionLimitReported = true
        let text =
            "the cluster has admitted \(count) nodes, and can admit \(Membership.admittedMax) in "
            + "total, former members included; start a new cluster before it reaches that limit "
            + "(Docs/Internals/Membership.md)"
        return [.notice(.warning, text)]
    }
}
