import Model

/// Chooses the voters from the members; a pure function, so that every leader decides alike.
///
/// There is one voter for up to two members, three for more, and five from `membersForFive` on. A
/// voter that left is removed at once. A dead one is replaced after a timeout, but stays if there
/// is no replacement, so that a majority is never given up. Voters are spread over as many zones as
/// possible. Modelled on dqlite's roles.
package enum VoterChoice {
    struct Situation {
        /// All members that are known, sorted by ID.
        var members: [LockMember]
        /// The members that are about to leave.
        var leaving: Set<NodeID> = []
        /// The members that look alive but have long been silent in Raft.
        var unheard: Set<NodeID> = []
        /// The current voters.
        var voters: [NodeID]
        /// The leader, which stays a voter if it can.
        var leader: NodeID
        /// How long a voter may be dead before it is replaced, and how long a member must have been
        /// alive before it replaces a live voter.
        var replaceAfter: Duration
        var now: Instant
    }

    /// The cluster size from which the lock has five voters; a shrinking cluster keeps five as long
    /// as it has five members.
    static let membersForFive = 7

    /// The number of voters for a cluster that has grown to this size.
    package static func voterCount(among memberCount: Int) -> Int {
        if memberCount < 3 { return 1 }
        return memberCount < membersForFive ? 3 : LockConfiguration.votersMax
    }

    /// The desired voters, sorted; never empty.
    static func choose(_ situation: Situation) -> [NodeID] {
        let known = Dictionary(situation.members.map { ($0.id, $0) }, uniquingKeysWith: { $1 })
        let staying = situation.members.filter {
            $0.state != .left && !situation.leaving.contains($0.id)
        }
        // Treat a voter missing from the member list as dead; gossip may not have named it yet.
        let silent = situation.voters.filter { voter in
            guard !situation.leaving.contains(voter) else { return false }
            guard let member = known[voter] else { return true }
            return member.state == .dead
                || member.state != .left && situation.unheard.contains(voter)
        }
        // A voter that died recently may return, so it keeps its vote for now.
        let patient = silent.filter { voter in
            guard let member = known[voter], !situation.unheard.contains(voter) else {
                return false
            }
            return situation.now - member.since < situation.replaceAfter
        }
        let unknownCount = silent.count { known[$0] == nil }
        let target = target(of: staying.count + unknownCount, situation)
        var seats = Seats(members: known, chosen: Array(patient.prefix(max(target - 1, 0))))
        let candidates = staying.filter { member in
            guard !situation.unheard.contains(member.id) else { return false }
            return situation.voters.contains(member.id)
                ? member.isInReach : member.state == .alive
        }
        fill(&seats, from: candidates, target: target, situation)
        // If there are too few replacements, keep unresponsive voters, since they may return.
        let missing = max(target - seats.chosen.count, 0)
        seats.chosen += silent.filter { !seats.chosen.contains($0) }.prefix(missing)
        // If the number of voters is even, drop one: the extra voter adds no fault tolerance, only
        // more stalls.
        if seats.chosen.count.isMultiple(of: 2), seats.chosen.count > 0 {
            seats.chosen = Array(seats.byWorth(situation).prefix(seats.chosen.count - 1))
        }
        return seats.chosen.isEmpty ? situation.voters : seats.chosen.sorted()
    }

    private static func target(of count: Int, _ situation: Situation) -> Int {
        let keepsFive = situation.voters.count >= 5 && count >= 5
        return keepsFive ? LockConfiguration.votersMax : voterCount(among: count)
    }

    /// Chooses up to `target` voters, preferring current ones, and balances them over the zones.
    private static func fill(
        _ seats: inout Seats, from candidates: [LockMember], target: Int, _ situation: Situation
    ) {
        let present = candidates.filter { situation.voters.contains($0.id) }
        for pass in [present, candidates] {
            while seats.chosen.count < target,
                let best = seats.best(of: pass, situation)
            {
                seats.chosen.append(best.id)
            }
        }
        // If no two voters share a zone, skip the scan of all candidates.
        while let crowded = seats.mostCrowded(but: situation.leader, situation),
            seats.neighbours(of: crowded) > 1,
            let joiner = seats.best(
                of: candidates.filter { situation.now - $0.since >= situation.replaceAfter },
                situation),
            seats.neighbours(of: crowded) > seats.neighbours(of: joiner.id) + 1
        {
            seats.chosen.removeAll { $0 == crowded }
            seats.chosen.append(joiner.id)
        }
    }

    /// The voters chosen so far.
    private struct Seats {
        let members: [NodeID: LockMember]
        var chosen: [NodeID]

        /// How many chosen voters are in the node's zone; a node without a zone shares it with
        /// nobody.
        func neighbours(of node: NodeID) -> Int {
            guard let zone = members[node]?.zone else { return chosen.contains(node) ? 1 : 0 }
            return chosen.count { members[$0]?.zone == zone }
        }

        /// The best candidate to add as a voter: the leader, or else a node from the zone with the
        /// fewest voters, with ties broken by `rank(_:_:)`.
        func best(of candidates: [LockMember], _ situation: Situation) -> LockMember? {
            candidates.filter { !chosen.contains($0.id) }.min { left, right in
                let first = rank(left.id, situation)
                let second = rank(right.id, situation)
                // The leader comes first, whatever its zone.
                if first.0 == 0 || second.0 == 0 { return first < second }
                let (one, two) = (neighbours(of: left.id), neighbours(of: right.id))
                return one == two ? first < second : one < two
            }
        }

        /// The lowest-priority voter in the zone with the most voters.
        func mostCrowded(but leader: NodeID, _ situation: Situation) -> NodeID? {
            chosen.filter { $0 != leader && members[$0] != nil }.max { left, right in
                let (one, two) = (neighbours(of: left), neighbours(of: right))
                return one == two
                    ? rank(left, situation) < rank(right, situation) : one < two
            }
        }

        /// The chosen voters, most worth keeping first: reachable voters come first, and ties are
        /// sorted by `rank(_:_:)`.
        func byWorth(_ situation: Situation) -> [NodeID] {
            chosen.sorted { left, right in
                let isLeftHere = members[left]?.isInReach == true
                let isRightHere = members[right]?.isInReach == true
                if isLeftHere != isRightHere { return isLeftHere }
                return rank(left, situation) < rank(right, situation)
            }
        }

        /// A sort key that puts the leader first, then voters, then other nodes.
        ///
        /// Within a group, the node whose membership state has been unchanged longest comes first.
        private func rank(_ node: NodeID, _ situation: Situation) -> (Int, Int64, NodeID) {
            if node == situation.leader { return (0, 0, node) }
            let since = members[node]?.since.nanoseconds ?? .max
            return (situation.voters.contains(node) ? 1 : 2, since, node)
        }
    }
}
