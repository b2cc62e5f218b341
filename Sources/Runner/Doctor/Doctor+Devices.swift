import Model

/// Reports the GPUs and other devices of a machine.
extension Doctor {
    /// What a node would offer with these specs and `--resource` counts, and what it would skip.
    package static func examine(
        _ catalog: DeviceCatalog, in folders: [String], counts: [String: UInt32],
        offering inventory: DeviceInventory
    ) -> [Finding] {
        let names = catalog.resources.union(counts.keys).union([ResourceCounts.gpu]).sorted()
        let offers = names.map { name in
            let devices = inventory.devices.filter { $0.resource == name }.map(\.name)
            let foundCount = catalog.entries.count { $0.spec.resource == name }
            let count = inventory.counts[name]
            let message =
                if !devices.isEmpty {
                    "\(count) offered: \(devices.joined(separator: ", "))"
                } else if count > 0 {
                    "\(count) offered, without devices"
                } else if foundCount > 0 {
                    "none offered; to offer the devices, use --resource \(name)=\(foundCount)"
                } else {
                    "none found in the CDI specs in \(folders.joined(separator: ", "))"
                }
            return Finding(subject: "resource \(name)", level: .ok, message: message)
        }
        return offers
            + inventory.warnings.map { Finding(subject: "devices", level: .warning, message: $0) }
    }
}
