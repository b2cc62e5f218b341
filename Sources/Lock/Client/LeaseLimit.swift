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
    /// Identifies the leader's term and last lease-length change; the confirmation echoes it.
    let nonce: UInt64
    /// The leader that asks.
    let leader: NodeID
}
