import Model

/// Turns this node's member list, or a part of it, into rumours that fit stream frames.
enum MemberListPages {
    /// The full member list, split into pages: all admissions, key-ring changes and alive messages,
    /// and one accusation for each dead member.
    ///
    /// No page depends on a later one. Members that have left come last, each with all its signed
    /// messages on one page (`Docs/Internals/Decisions/0038`).
    static func all(
        beginningWith first: [Admission] = [], table: MemberTable, identity: Identity
    ) -> [[Rumour]] {
        let sent = Set(first.map(\.nodeKey.id))
        let admitted = (identity.ring?.admissions ?? []).map {
            (node: $0.nodeKey.id, admission: $0)
        }
        .filter { !sent.contains($0.node) }
        let departed = departed(among: admitted, table: table)
        func statements(about node: NodeID) -> [Rumour] {
            guard let member = table[node], identity.sharesStatements(of: node) else { return [] }
            let evidence = member.evidenceOfDeath(for: table.owner)
            return ownStatements(of: member) + (evidence.map { [.suspect($0)] } ?? [])
        }
        var memberList = first.map { [Rumour.admission($0)] }
        memberList += (identity.ring?.ringChanges ?? []).map { [.ringChange($0)] }
        memberList += admitted.filter { !departed.contains($0.node) }.map {
            [.admission($0.admission)]
        }
        table.forEach {
            if !departed.contains($0.id) { memberList.append(statements(about: $0.id)) }
        }
        memberList += admitted.filter { departed.contains($0.node) }
            .map { [.admission($0.admission)] + statements(about: $0.node) }
        return split(memberList)
    }

    /// The rumours that a peer needs to authenticate and reach one node.
    static func entry(of node: NodeID, table: MemberTable, identity: Identity) -> [Rumour] {
        guard let ring = identity.ring else { return [] }
        var rumours = ring.certificates(about: node).map(Rumour.ringChange)
        rumours += ring.chain(of: node).map(Rumour.admission)
        if let member = table[node], identity.sharesStatements(of: node) {
            rumours += ownStatements(of: member)
        }
        return rumours
    }

    /// Splits rumours into pages that each fit a frame; a group stays on one page.
    static func split(_ groups: [[Rumour]]) -> [[Rumour]] {
        var pages: [[Rumour]] = [[]]
        var sizeBytes = 0
        for group in groups {
            let size = group.reduce(0) { $0 + $1.encoded.count }
            if sizeBytes + size > GossipConfiguration.memberListPageSizeBytesMax {
                pages.append([])
                sizeBytes = 0
            }
            pages[pages.count - 1] += group
            sizeBytes += size
        }
        return pages
    }

    /// The members that have left, except those whose admission is needed to verify a remaining
    /// member's admission.
    private static func departed(
        among admitted: [(node: NodeID, admission: Admission)], table: MemberTable
    ) -> Set<NodeID> {
        var departed = Set(admitted.map(\.node).filter { table.state(of: $0) == .left })
        for (node, admission) in admitted.reversed() where !departed.contains(node) {
            departed.remove(admission.admitter)
            departed.remove(admission.invitation.inviter)
        }
        return departed
    }

    private static func ownStatements(of member: Member) -> [Rumour] {
        guard let leave = member.leave else { return [.alive(member.alive)] }
        return [.alive(member.alive), .leave(leave)]
    }
}
