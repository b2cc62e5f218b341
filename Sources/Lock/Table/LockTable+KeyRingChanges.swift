import Model

/// The changes of the ring of keys on which the lock has agreed: a list that only grows.
struct KeyRingChanges: Hashable, Sendable {
    /// All of them, the earliest first.
    private(set) var all: [KeyRingChange] = []
    /// How many times each node's key was renewed.
    private(set) var serials: [NodeID: UInt32] = [:]
    /// Who is shut out.
    private(set) var evicted: Set<NodeID> = []
    /// How many nodes they name.
    private(set) var namedCount = 0

    /// How many nodes all amendments name at most.
    static let namedMax = 65_536

    init() {}

    /// Takes each once, in their order.
    init(_ list: [KeyRingChange]) {
        for ringChange in list.sorted(by: { $0.mark < $1.mark }) { append(ringChange) }
    }

    /// Adds one that is later than all others; an earlier one is passed over.
    mutating func append(_ ringChange: KeyRingChange) {
        guard ringChange.mark > all.last?.mark ?? .zero else { return }
        all.append(ringChange)
        evicted.formUnion(ringChange.evicted)
        if case .rotation(let rotation) = ringChange.kind {
            serials[rotation.node] = rotation.serial
        }
        namedCount += ringChange.namedCount
    }

    /// Whether one more may be agreed on.
    func hasRoom(for change: KeyRingChange.Kind) -> Bool {
        namedCount + KeyRingChange(mark: .zero, kind: change).namedCount <= KeyRingChanges.namedMax
    }

    /// Equal for equal lists.
    var fingerprint: UInt64 { all.reduce(0) { $0 ^ $1.fingerprint } }

    /// About how many bytes they take in a snapshot; never too few.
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
    /// How many nodes it names.
    var namedCount: Int {
        switch kind {
        case .eviction(let eviction): eviction.count
        case .rotation(let rotation): rotation.spared.count + 1
        }
    }
}

/// Who may not speak in the cluster any more has no part in the lock either.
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
            // Signatures are seen to by those who keep the keys; here counts who was first.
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

    /// A person has declared the node gone: what waits for it need not wait any longer, but for
    /// the end of its lease, or of those of a lost generation.
    mutating func freeIfEvicted(_ node: NodeID, notice: (Notice) -> Void) {
        guard ringChanges.evicted.contains(node), !isRecovering,
            !sessions.values.contains(where: { $0.node == node })
        else { return }
        for task in (waiting.removeValue(forKey: node) ?? []).sorted() {
            lose(task, notice: notice)
        }
    }
}
