package import Model

/// Queries about this node's claims.
extension ContainerSupervisor {
    /// Whether the node holds no claim.
    package var isEmpty: Bool { allocations.isEmpty }

    /// Whether any program is still live.
    package var hasLiveContainers: Bool { allocations.values.contains { $0.phase != .ended } }

    /// Whether the node holds this claim.
    package func holds(_ id: ContainerID) -> Bool { allocations[id] != nil }

    /// Whether the node holds this claim, and its program has not ended.
    func isLive(_ id: ContainerID) -> Bool { live(id) != nil }

    /// Whether the program has not ended, and this node has not lost its claim.
    func runsUnderClaim(_ id: ContainerID) -> Bool {
        live(id).map { $0.endCause != .forfeited && $0.claim.rank?.exit == nil } ?? false
    }

    /// Whether any container may be stopped for another task.
    package var hasPreemptible: Bool { !preparer.room.stoppable.isEmpty }

    /// The preemptible allocations, including those already being preempted.
    package var preemptible: [Allocation] {
        preparer.room.stoppable.sorted().compactMap(live)
            .filter { $0.endCause == nil || $0.endCause?.preemptor != nil }
    }

    /// The claims that wait for preempted containers to end.
    package var preemptors: [ContainerID] { preparer.room.waiting }

    /// The node's devices.
    package var devices: DevicePool { preparer.devices }

    /// What the claims need that get their GPUs only once their victims have ended.
    package var unassignedGPUs: [Resources] {
        allocations.values.filter {
            $0.phase == .creating && $0.spec.resources.usesGPU && $0.gpus.usage == nil
        }.map(\.spec.resources)
    }

    /// The allocation of a claim that this node holds.
    subscript(id: ContainerID) -> Allocation? { allocations[id] }

    /// The claims whose allocation meets a condition, in order.
    package func claims(where isIncluded: (Allocation) -> Bool = { _ in true }) -> [ContainerID] {
        allocations.values.filter(isIncluded).map(\.id).sorted()
    }

    /// The allocation of a claim whose program has not ended.
    package func live(_ id: ContainerID) -> Allocation? {
        allocations[id].flatMap { $0.phase == .ended ? nil : $0 }
    }
}
