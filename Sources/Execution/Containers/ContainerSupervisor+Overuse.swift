package import Model

extension ContainerSupervisor {
    /// How far each live container's measured use exceeds its reservation.
    package func overuse(in uses: [MeasuredUse]) -> [MeasuredUse] {
        uses.compactMap { use in
            live(use.container).map {
                MeasuredUse(container: use.container, resources: $0.spec.overuse(at: use.resources))
            }
        }
    }
}
