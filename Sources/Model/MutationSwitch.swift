import MutationFlag

/// A known bug that a test or the simulator can switch on, to prove that the checks catch it.
public protocol MutationSwitch: Hashable, Sendable, CaseIterable {}

extension Optional where Wrapped: MutationSwitch {
    /// Returns whether `mutation` is switched on.
    ///
    /// Every branch for a mutation goes through this predicate. It is constant false in shipped
    /// programs, since only the simulator and the tests link the target `Mutations`.
    @inlinable @inline(__always)
    public func isOn(_ mutation: Wrapped) -> Bool { self == mutation && areMutationsLinked() }
}

@usableFromInline
func areMutationsLinked() -> Bool { magpie_has_mutations }
