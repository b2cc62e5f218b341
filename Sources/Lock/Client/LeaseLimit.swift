package import Model

/// A leader's request that a holder trust its lease for no longer than the current length.
///
/// Leases get shorter when a third voter joins. The leader keeps its earlier, longer promise until the
/// holder confirms that it, its disk and its guard have the shorter deadline.
///
/// Source: `Docs/Internals/Safety.md`, "Shortening leases".
package struct LeaseLimit: Hashable, Sendable {
    /// The session whose lease is limited.
    package let session: SessionID
    /// The length of leases from now on.
    let length: Duration
    /// Names the leader's term and its latest change of the length; the confirmation repeats it.
    let nonce: UInt64
    /// The leader that asks.
    let leader: NodeID
}
