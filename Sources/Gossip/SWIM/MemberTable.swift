import Model

/// The membership view: all members, this node included, and the figures that follow from them.
struct MemberTable: Sendable {
    /// The node whose view this is.
    private(set) var owner: NodeID
    private var members = NodeMap<Shared<Member>>()
    /// Those whose state is dead, in order of their IDs.
    private(set) var dead: [NodeID] = []
    /// How many are alive or suspect.
    private(set) var livingCount = 0
    /// How many are alive.
    private(set) var aliveCount = 0
    /// Those with a running suspicion timer.
    private(set) var suspects: Set<NodeID> = []
    /// Rises with each change of a member, so that readers need not compare them all.
    private(set) var revision: UInt64 = 0
    /// A digest of what the members have said about themselves.
    private(set) var fingerprint: UInt64 = 0

    init(owner: NodeID) {
        self.owner = owner
    }

    /// The same members as another node's initial view; the storage is shared until it changes.
    func copy(for node: NodeID) -> MemberTable {
        var copy = self
        copy.owner = node
        copy.revision = 0
        return copy
    }

    // MARK: Queries

    /// How many members there are.
    var count: Int { members.count }

    subscript(node: NodeID) -> Member? { members[node]?.value }

    /// Where a member listens.
    func address(of node: NodeID) -> PeerAddress? { members[node]?.value.alive.address }

    /// How a member looks.
    func state(of node: NodeID) -> MembershipState? { members[node]?.value.state }

    /// The life in which a member last said something of itself.
    func boot(of node: NodeID) -> BootID? { members[node]?.value.alive.boot }

    /// All members, in order of their IDs.
    var all: [Member] { members.values.map(\.value) }

    /// Goes through all members, in order of their IDs, without copying any.
    func forEach(_ body: (borrowing Member) -> Void) {
        members.forEach { body($0.value) }
    }

    /// The other members in such a state, in order of their IDs.
    func others(where isWanted: (MembershipState) -> Bool) -> [NodeID] {
        var nodes: [NodeID] = []
        members.forEach {
            if isWanted($0.value.state), $0.value.id != owner { nodes.append($0.value.id) }
        }
        return nodes
    }

    /// Whether no other member is alive or suspect.
    var isAlone: Bool { livingOthersCount == 0 }

    /// Whether there are too many members to look at all of them for one choice.
    var isLarge: Bool { count > GossipConfiguration.smallMembersMax }

    private var livingOthersCount: Int {
        livingCount - (state(of: owner)?.isProbed == true ? 1 : 0)
    }

    // MARK: Random members

    /// Draws up to `count` other members that are alive or suspect; `isSkipped` excludes at most
    /// `skippedMax`.
    ///
    /// It looks at all members only when there are few, or most draws would miss. So in a large cluster the
    /// cost does not grow with its size.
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

    /// Changes bookkeeping of a member that neither `revision` nor `fingerprint` depends on.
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
    /// Whether such a member is probed in the rounds.
    var isProbed: Bool {
        switch self {
        case .alive, .suspect: true
        case .dead, .left, .evicted: false
        }
    }
}
