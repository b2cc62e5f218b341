import Model

/// The containers that can't be created until their image is on this node.
struct ImageWaits: Sendable {
    private var waiting: [ImageDigest: Set<ContainerID>] = [:]

    mutating func add(_ id: ContainerID, for image: ImageDigest) {
        waiting[image, default: []].insert(id)
    }

    /// Ends one container's wait; returns whether it was waiting.
    mutating func remove(_ allocation: Allocation) -> Bool {
        guard let image = allocation.spec.rootfs.imageDigest,
            waiting[image]?.remove(allocation.id) != nil
        else { return false }
        if waiting[image]?.isEmpty == true { waiting[image] = nil }
        return true
    }

    /// Ends all waits for an image; returns the containers in order.
    mutating func removeAll(for image: ImageDigest) -> [ContainerID] {
        (waiting.removeValue(forKey: image) ?? []).sorted()
    }
}
