import Model

/// The append-only list of committed key-ring changes.
struct KeyRingChanges: Hashable, Sendable {
    /// The changes, the earliest first.
    private(set) var all: [KeyRingChange] = []
    /// How many times each node's key was rotated.
    private(set) var serials: [NodeID: UInt32] = [:]
    private(set) var evicted: Set<NodeID> = []
    /// How many node IDs the key-ring changes contain in total.
    private(set) var namedCount = 0

    /// The most node IDs that all key-ring changes may contain together.
    static let namedMax = 65_536

    init() {}

    /// Creates the list from key-ring changes in any order, dropping duplicates.
    init(_ list: [KeyRingChange]) {
        for ringChange in list.sorted(by: { $0.mark < $1.mark }) { append(ringChange) }
    }

    /// Appends a change; ignores it unless it is later than all others.
    mutating func append(_ ringChange: KeyRingChange) {
        guard ringChange.mark > all.last?.mark ?? .zero else { return }
        all.append(ringChange)
        evicted.formUnion(ringChange.evicted)
        if case .rotation(let rotation) = ringChange.kind {
            serials[rotation.node] = rotation.serial
        }
        namedCount += ringChange.namedCount
    }

    /// Whether all key-ring changes together, including `change`, list at most `namedMax` node IDs.
    func hasRoom(for change: KeyRingChange.Kind) -> Bool {
        namedCount + KeyRingChange(mark: .zero, kind: change).namedCount <= KeyRingChanges.namedMax
    }

    /// A hash of all key-ring changes, by which nodes compare their lists.
    var fingerprint: UInt64 { all.reduce(0) { $0 ^ $1.fingerprint } }

    /// An upper bound on the size of the key-ring changes in a snapshot.
    var sizeBytes: Int { 160 * all.count + 16 * namedCount }
}

extension KeyRingChanges {
    init(from reader: inout ByteReader) throws(CodecError) {
        let list = try reader.list(max: KeyRingChanges.namedMax) { (reader) throws(CodecError) in
            try KeyRingChange(from: &reader)
        }
        for ringChange in list {
            guard ringChange.mark > all.last?.mark ?? .zero else { throw .notCanonical }
            append(ringChange)
        }
    }
}

extension KeyRingChange {
    /// How many node IDs the key-ring change contains.
    var namedCount: Int {
        switch kind {
        case .eviction(let eviction): eviction.count
        case .rotation(let rotation): rotation.spared.count + 1
        }
    }
}

/// Applies evictions and key rotations; an evicted node loses its claims.
extension LockTable {
    mutating func changeRing(
        _ change: KeyRingChange.Kind, by client: NodeID, at mark: FencingToken,
        notice: (Notice) -> Void
    ) -> LockResult {
        switch change {
        case .eviction(let eviction):
            guard eviction.author == client else { return .noSession }
            guard !ringChanges.evicted.isSuperset(of: eviction.nodes) else { return .done }
        case .rotation(let rotation):
            // Membership verifies the signatures; the lock only decides the order.
            guard rotation.node == client else { return .noSession }
            guard !ringChanges.all.contains(where: { $0.kind == change }) else { return .done }
            guard
                rotation.serial == ringChanges.serials[client, default: 0] + 1
                    || mutation.isOn(.renewsTwice)
            else { return .overtaken }
        }
        guard ringChanges.hasRoom(for: change), mark > ringChanges.all.last?.mark ?? .zero else {
            return .full
        }
        let ringChange = KeyRingChange(mark: mark, kind: change)
        ringChanges.append(ringChange)
        for node in ringChange.evicted { freeIfEvicted(node, notice: notice) }
        notice(.ringChanged(ringChange))
        return .done
    }

    /// Frees an evicted node's waiting claims, once it has no session and no recovery is under way.
    mutating func freeIfEvicted(_ node: NodeID, notice: (Notice) -> Void) {
        guard ringChanges.evicted.contains(node), !isRecovering,
            !sessions.values.contains(where: { $0.node == node })
        else { return }
        for task in (waiting.removeValue(forKey: node) ?? []).sorted() {
            lose(task, notice: notice)
        }
    }
}
