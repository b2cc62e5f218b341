import ControlAPI

/// The options that a new host inherits from the members.
enum InheritedOptions {
    /// The options that `health` compares, except host-specific ones such as `shared-dir`.
    private static let names: Set = [
        "allow-cap", "allow-host-network", "allow-outbound-network", "allow-volume",
        "default-network", "default-on-partition", "default-registry", "log-max", "retain",
        "software-dir", "steal-policy",
    ]

    /// The options that all members have, and for which `joiner` has no value of its own.
    static func among(_ reports: [HostReport], for joiner: HostReport) -> HostOptions {
        let members = reports.filter { $0.cluster != nil }
        // Skip options that `health` reports as differing: it also sees uninspected members.
        let mixed = members.flatMap { $0.health?.findings ?? [] }.compactMap(\.option)
        return (members.first?.options ?? [:]).filter { name, values in
            names.contains(name) && !mixed.contains(name) && joiner.options?[name] == nil
                && members.allSatisfy { $0.options?[name]?.sorted() == values.sorted() }
        }
    }
}
