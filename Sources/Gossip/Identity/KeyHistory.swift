import Model

/// A node's keys over time: the first determines its ID, and each signs the next.
struct KeyHistory: Sendable {
    /// All keys, the newest last.
    private(set) var all: [PublicKey]
    /// The ID derived from each key in `all`.
    private(set) var ids: [NodeID]
    /// The key that the node signs with now.
    private(set) var current: PublicKey
    /// For each retired key, the nodes that it admitted.
    private var spared: [Set<NodeID>] = []

    /// Builds a node's key history by applying `rotations` in order to its `first` key.
    ///
    /// A rotation counts only if it has the next serial number and is signed by the preceding key.
    init(
        _ first: PublicKey, _ rotations: [RotationStatement], in cluster: ClusterID,
        scheme: any SignatureScheme
    ) {
        all = [first]
        ids = [first.id]
        current = first
        for rotation in rotations where Int(rotation.serial) == all.count {
            guard
                scheme.verify(
                    rotation.signature[...], of: rotation.statement(in: cluster), by: current)
            else { continue }
            current = PublicKey(bytes: rotation.newKey)
            all.append(current)
            ids.append(current.id)
            spared.append(Set(rotation.spared))
        }
    }

    /// Whether a node's admission, signed by the key at `index`, is still valid.
    func stands(_ node: NodeID, signedBy index: Int) -> Bool {
        index < spared.count ? spared[index].contains(node) : index < all.count
    }
}
