import Model

/// The containers that can't be created until their image and their inputs are on this node.
struct CreationWaits: Sendable {
    private var waiting: [BlobRoot: Set<ContainerID>] = [:]
    private var lacking: [ContainerID: [BlobRoot]] = [:]

    /// Starts a container's wait, and asks for all that it needs at once; empty when it needs nothing.
    mutating func add(_ id: ContainerID, for spec: TaskSpec) -> [Action] {
        var requests: [Action] = []
        if let image = spec.rootfs.imageDigest {
            add(id, for: .image(image))
            requests.append(.images(.need(image)))
        }
        if let inputs = spec.files?.inputs?.digest {
            add(id, for: .tree(inputs))
            requests.append(.trees(.need(inputs)))
        }
        return requests
    }

    /// Ends one container's wait; returns whether it was waiting.
    @discardableResult
    mutating func remove(_ id: ContainerID) -> Bool {
        guard let roots = lacking.removeValue(forKey: id) else { return false }
        for root in roots {
            waiting[root]?.remove(id)
            if waiting[root]?.isEmpty == true { waiting[root] = nil }
        }
        return true
    }

    /// An image or a tree is here; returns the containers that lack nothing else, in order.
    mutating func arrived(_ root: BlobRoot) -> [ContainerID] {
        var ready: [ContainerID] = []
        for id in (waiting.removeValue(forKey: root) ?? []).sorted() {
            lacking[id]?.removeAll { $0 == root }
            guard lacking[id]?.isEmpty == true else { continue }
            lacking[id] = nil
            ready.append(id)
        }
        return ready
    }

    /// An image or a tree can't be fetched; ends the waits for it, and returns the containers in order.
    mutating func failed(_ root: BlobRoot) -> [ContainerID] {
        let containers = (waiting[root] ?? []).sorted()
        for id in containers { remove(id) }
        return containers
    }

    private mutating func add(_ id: ContainerID, for root: BlobRoot) {
        waiting[root, default: []].insert(id)
        lacking[id, default: []].append(root)
    }
}

extension TaskSpec {
    /// How long creating the task's container may take.
    ///
    /// Its inputs add the time that a slow disk needs: 4 MiB or 100 entries a second, up to a day.
    var creationTimeMax: Duration {
        let seconds = files?.inputs.map { $0.sizeBytes >> 22 + $0.entryCount / 100 } ?? 0
        return ContainerSupervisor.creationTimeMax + .seconds(min(seconds, 86_400))
    }
}
