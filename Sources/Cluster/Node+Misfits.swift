import Gossip
import Model

/// Other nodes that don't fit beside this one: people have mistaken an option, and are told.
extension Node {
    /// Takes note of a member that has this node's name.
    ///
    /// Perhaps it is a former life of this machine, whose disk is lost and which only seems alive:
    /// nothing is said before it speaks.
    mutating func heedName(of member: MemberInfo) {
        guard member.id != id, member.name == configuration.name else {
            namesakes[member.id] = nil
            return
        }
        if namesakes[member.id] == nil { namesakes[member.id] = false }
    }

    /// A member has spoken: if it has this node's name, people are told, once.
    mutating func heard(from member: NodeID, emit: (NodeEffect) -> Void) {
        // What it is called in this life it may not have said yet.
        guard namesakes[member] == false, !membership.isOutdated(member) else { return }
        namesakes[member] = true
        let name = configuration.name
        emit(
            .observe(
                .notice(
                    .warning,
                    "two nodes are called \(name): this one (\(id)) and \(member); start one of them "
                        + "again with another --name, and until then use their IDs in commands")))
    }

    /// Tells people of a living member that goes by other time-outs, once for each profile.
    ///
    /// The hastier of the two takes the other for dead when it is only slow.
    mutating func heedProfile(of member: MemberInfo, emit: (NodeEffect) -> Void) {
        guard let theirs = member.metadata.profile, member.id != id, member.state == .alive,
            theirs != configuration.profile,
            strangeProfiles.insert(theirs).inserted
        else { return }
        emit(
            .observe(
                .notice(
                    .warning,
                    "node \(member.name) (\(member.id)) runs with --profile \(theirs.rawValue), this one "
                        + "with \(configuration.profile.rawValue): all nodes of a cluster need the "
                        + "same; start those that differ again with it, or living nodes may be taken "
                        + "for dead")))
    }

    /// Tells people, once, that the cluster will admit nobody any more some day.
    mutating func heedAdmissions(emit: (NodeEffect) -> Void) {
        let count = membership.admittedCount
        guard !isScarcityTold, count >= configuration.admittedWarned else { return }
        isScarcityTold = true
        emit(
            .observe(
                .notice(
                    .warning,
                    "the cluster has admitted \(count) nodes, and admits \(Membership.admittedMax) in its "
                        + "whole life, former members included: found a new one before then "
                        + "(Docs/Internals/Membership.md)")))
    }
}
