import Model

/// Identifies the node, its process instance and the machine that it runs on.
struct LockIdentity: Sendable {
    let node: NodeID
    /// The process instance.
    ///
    /// Requests are numbered per instance.
    let boot: BootID
    let machine: MachineID
    /// The machine's current boot.
    ///
    /// A stored lease is valid only within one boot.
    let machineBoot: MachineBoot
}
