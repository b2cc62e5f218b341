import ControlAPI

/// The daemon options that a new host inherits from the cluster's existing nodes.
enum InheritedOptions {
    /// The inherited options: those that `health` compares, except per-host ones (`shared-dir`).
    private static let names: Set = [
        "allow-cap", "allow-host-network", "allow-outbound-network", "allow-volume",
        "default-network", "default-on-partition", "default-registry", "log-max", "retain",
        "software-dir", "steal-policy",
    ]

    /// The options that all members have, and for which `joiner` has no value of its own.
    static func among(_ reports: [HostReport], for joiner: HostReport) -> HostOptions {
        let members = reports.filter { $0.cluster != nil }
        // Skip options that differ according to `health`, which also covers nodes not inspected.
        let mixed = members.flatMap { $0.health?.findings ?? [] }.compactMap(\.option)
        return (members.first?.options ?? [:]).filter { name, values in
            names.contains(name) && !mixed.contains(name) && joiner.options?[name] == nil
                && members.allSatisfy { $0.options?[name]?.sorted() == values.sorted() }
        }
    }
}
