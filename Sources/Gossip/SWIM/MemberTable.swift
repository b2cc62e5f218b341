import Model

/// The member list: all members, this node included, with derived counts.
struct MemberTable: Sendable {
    /// The node that keeps this table.
    private(set) var owner: NodeID
    private var members = NodeMap<Shared<Member>>()
    /// The dead members, sorted by ID.
    private(set) var dead: [NodeID] = []
    /// How many members are alive or suspect.
    private(set) var livingCount = 0
    /// How many members are alive.
    private(set) var aliveCount = 0
    /// The members with a running suspicion timer.
    private(set) var suspects: Set<NodeID> = []
    /// A counter that rises whenever a member changes, for cheap change detection.
    private(set) var revision: UInt64 = 0
    /// A hash of the members' alive and leave messages, by which nodes compare member lists.
    private(set) var fingerprint: UInt64 = 0

    init(owner: NodeID) {
        self.owner = owner
    }

    /// A copy for use as another node's initial table; storage is copy-on-write.
    func copy(for node: NodeID) -> MemberTable {
        var copy = self
        copy.owner = node
        copy.revision = 0
        return copy
    }

    // MARK: Queries

    var count: Int { members.count }

    subscript(node: NodeID) -> Member? { members[node]?.value }

    /// Where a member listens.
    func address(of node: NodeID) -> PeerAddress? { members[node]?.value.alive.address }

    /// A member's state, as this node sees it.
    func state(of node: NodeID) -> MembershipState? { members[node]?.value.state }

    /// The boot ID in a member's latest alive message.
    func boot(of node: NodeID) -> BootID? { members[node]?.value.alive.boot }

    /// The version in a member's latest alive message.
    func version(of node: NodeID) -> String? { members[node]?.value.metadata.version }

    /// All members, in order of their IDs.
    var all: [Member] { members.values.map(\.value) }

    /// Goes through all members, in order of their IDs, without copying any.
    func forEach(_ body: (borrowing Member) -> Void) {
        members.forEach { body($0.value) }
    }

    /// The other members whose state matches, sorted by ID.
    func others(where isWanted: (MembershipState) -> Bool) -> [NodeID] {
        var nodes: [NodeID] = []
        members.forEach {
            if isWanted($0.value.state), $0.value.id != owner { nodes.append($0.value.id) }
        }
        return nodes
    }

    /// Whether no other member is alive or suspect.
    var isAlone: Bool { livingOthersCount == 0 }

    /// Whether there are too many members to scan them all for each random draw.
    var isLarge: Bool { count > GossipConfiguration.smallMembersMax }

    private var livingOthersCount: Int {
        livingCount - (state(of: owner)?.isProbed == true ? 1 : 0)
    }

    // MARK: Random members

    /// Picks up to `count` random other members that are alive or suspect, and not `isSkipped`.
    ///
    /// `isSkipped` may be true for at most `skippedMax` members. A large table is sampled instead
    /// of scanned, unless most samples would hit ineligible members.
    func drawOthers(
        _ count: Int, using random: inout SeededGenerator, skippedMax: Int = 0,
        isSkipped: (NodeID) -> Bool = { _ in false }
    ) -> [NodeID] {
        guard isLarge, 2 * livingOthersCount > self.count,
            livingOthersCount > 4 * count + skippedMax
        else {
            let wanted = others(where: \.isProbed).filter { !isSkipped($0) }
            return Array(wanted.shuffled(using: &random).prefix(count))
        }
        var drawn: [NodeID] = []
        while drawn.count < count {
            let node = members.node(at: Int(random.next() % UInt64(self.count)))
            guard node != owner, state(of: node)?.isProbed == true, !drawn.contains(node),
                !isSkipped(node)
            else { continue }
            drawn.append(node)
        }
        return drawn
    }

    /// Draws one other member that is alive or suspect.
    func drawOther(using random: inout SeededGenerator) -> NodeID? {
        guard !isLarge else { return drawOthers(1, using: &random).first }
        return others(where: \.isProbed).randomElement(using: &random)
    }

    // MARK: Changes

    /// Adds a member or replaces its entry.
    mutating func place(_ member: Member) {
        revision += 1
        let former = put(member)
        fingerprint ^= (former?.fingerprint ?? 0) ^ member.fingerprint
    }

    /// Stores a member in a new state, and reports the change.
    mutating func move(
        _ member: Member, to state: MembershipState, at now: Instant, emit: (GossipEffect) -> Void
    ) {
        var moved = member
        moved.state = state
        if member.state != state { moved.stateSince = now }
        place(moved)
        emit(.memberChanged(moved.info, previous: member.state))
    }

    /// Changes a member's fields that affect neither `revision` nor `fingerprint`.
    mutating func annotate(_ node: NodeID, _ change: (inout Member) -> Void) {
        guard var member = self[node] else { return }
        change(&member)
        put(member)
    }

    /// Stores an entry and updates the counts; returns the former entry.
    @discardableResult
    private mutating func put(_ member: Member) -> Member? {
        let former = members[member.id]?.value
        members[member.id] = Shared(member)
        if member.suspicion == nil {
            suspects.remove(member.id)
        } else {
            suspects.insert(member.id)
        }
        livingCount +=
            (member.state.isProbed ? 1 : 0) - (former?.state.isProbed == true ? 1 : 0)
        aliveCount += (member.state == .alive ? 1 : 0) - (former?.state == .alive ? 1 : 0)
        if (former?.state == .dead) != (member.state == .dead) {
            let place = dead.firstIndex { $0 >= member.id } ?? dead.count
            if member.state == .dead {
                dead.insert(member.id, at: place)
            } else {
                dead.remove(at: place)
            }
        }
        return former
    }
}

extension MembershipState {
    /// Whether a member in this state gets the regular round-robin probes.
    var isProbed: Bool {
        switch self {
        case .alive, .suspect: true
        case .dead, .left, .evicted: false
        }
    }
}
