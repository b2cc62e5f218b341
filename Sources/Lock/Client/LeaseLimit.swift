package import Model

/// A leader's request that a holder shorten its lease to the cluster's current lease length.
///
/// Leases get shorter when a third voter joins. The leader honours the longer lease until the
/// holder confirms that its disk and its guard have the shorter deadline.
///
/// Source: `Docs/Internals/Safety.md`, "Shortening leases".
package struct LeaseLimit: Hashable, Sendable {
    /// The session whose lease is limited.
    package let session: SessionID
    /// The length of leases from now on.
    let length: Duration
    /// Identifies the leader's term and last lease-length change; the confirmation echoes it.
    let nonce: UInt64
    /// The leader that requests the shorter lease.
    let leader: NodeID
}
