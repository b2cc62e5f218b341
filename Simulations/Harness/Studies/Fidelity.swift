/// How much of the production core a policy's run drives.
package enum Fidelity: String, CaseIterable, Sendable, StudyValue {
    /// All of it, on every node: each has the whole task table, so that a run costs as much as there
    /// are nodes times tasks.
    case whole
    /// All that decides about stealing, the lock included; news of the task table only take the time
    /// that they take in the whole core, and nothing fails.
    case stealing

    /// `whole` or `stealing`.
    package init(text: String) throws(StudyError) {
        guard let value = Fidelity(rawValue: text) else {
            throw StudyError("unknown fidelity '\(text)'; use whole or stealing")
        }
        self = value
    }

    /// Its name.
    package var text: String { rawValue }

    /// What reports say of runs that do not drive the whole core.
    static let note =
        "Fidelity stealing: every node runs the production scheduler and lock. Replication of the task "
        + "table is modelled as a delay that matches the whole core. No faults are injected."
}
