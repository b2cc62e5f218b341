/// What `Node` has been handed and has not passed on yet.
struct PendingWork: Sendable {
    /// The writes whose owners wait for the disk.
    var tickets = DiskTickets()
    /// The protocols' effects that wait to be routed.
    var effects = EffectQueue()
}
