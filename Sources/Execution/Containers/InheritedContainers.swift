import Model

/// The containers of an earlier daemon that no claim accounts for yet.
struct InheritedContainers: Sendable {
    /// The containers that the runner found, until `beginAdoption`.
    private var found: [AdoptedContainer]
    private var isAdopting = false
    /// Containers without a known claim, which are being killed.
    private var orphans: Set<ContainerID> = []

    init(_ containers: [AdoptedContainer]) {
        found = containers
    }

    /// Whether an earlier daemon's container may be running without a known claim.
    var mayBeAlive: Bool { isAdopting || !orphans.isEmpty }

    /// Returns the containers that an earlier daemon left; later calls return none.
    mutating func beginAdoption() -> [AdoptedContainer] {
        isAdopting = true
        defer { found = [] }
        return found
    }

    /// Marks adoption as finished.
    mutating func endAdoption() { isAdopting = false }

    /// Disposes of a container whose attempt is not in the table, or whose task has ended.
    mutating func discard(_ container: AdoptedContainer) -> [Action] {
        let id = container.id
        switch container.state {
        case .created, .started, .noted, .used, .stopped, .killed, .exitedBeforeStop, .pause:
            orphans.insert(id)
            // Record why the container is killed. Otherwise a restarted daemon that knows the
            // attempt would report the kill as the program's own exit.
            return id.kill(because: .forfeited)
        case .exited, .failed, .vanished, .declined:
            return [.container(id, .remove)]
        }
    }

    /// A container without an allocation has ended.
    mutating func ended(_ id: ContainerID) -> [Action] {
        orphans.remove(id) == nil ? [] : [.unleasedContainerEnded]
    }
}
