import Model

/// What a node's running tasks use beyond their reservations, as last measured.
struct Overuse: Sendable {
    private var amounts: [ContainerID: Resources] = [:]
    /// The total that all containers use beyond their reservations.
    private(set) var total = Resources.zero

    subscript(container: ContainerID) -> Resources { amounts[container] ?? .zero }

    /// Replaces all earlier measurements.
    mutating func replace(with measured: [MeasuredUse]) {
        amounts = [:]
        total = .zero
        for use in measured where use.resources != .zero && amounts[use.container] == nil {
            amounts[use.container] = use.resources
            total = total + use.resources
        }
    }

    /// Stops counting a container's overuse at once, so the next task need not await a measurement.
    mutating func remove(_ container: ContainerID) {
        guard let amount = amounts.removeValue(forKey: container) else { return }
        total = total.left(after: amount)
    }
}
