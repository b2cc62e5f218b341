import Model

/// Identifies the node, its process instance and the machine that it runs on.
struct LockIdentity: Sendable {
    let node: NodeID
    /// The process instance, within which requests are numbered.
    let boot: BootID
    let machine: MachineID
    /// The machine's current boot; a stored lease is valid only within one boot.
    let machineBoot: MachineBoot
}
