/// How much of the production core a study simulates.
package enum Fidelity: String, CaseIterable, Sendable, StudyValue {
    /// Simulates the whole core on every node.
    ///
    /// Each node has a full task table, so the cost grows as nodes × tasks.
    case whole
    /// Simulates only stealing and the lock, without faults.
    ///
    /// Table replication is replaced by a delay that matches the delay in a simulation of the whole
    /// core.
    case stealing

    /// Parses `whole` or `stealing`.
    package init(text: String) throws(StudyError) {
        guard let value = Fidelity(rawValue: text) else {
            throw StudyError("unknown fidelity '\(text)'; use whole or stealing")
        }
        self = value
    }

    /// The fidelity's name.
    package var text: String { rawValue }

    /// The note that reports show for runs that simulate only part of the core.
    static let note =
        "Fidelity stealing: every node runs the production scheduler and lock. Replication of the task "
        + "table is modelled as a delay that matches the whole core. No faults are injected."
}
