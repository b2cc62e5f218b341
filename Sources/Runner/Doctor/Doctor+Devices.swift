import Model

/// Reports the GPUs and other devices of a machine.
extension Doctor {
    /// Reports which devices a node would offer or skip, given CDI specs and `--resource` counts.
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
                    "none found in /dev, or in the CDI specs in \(folders.joined(separator: ", "))"
                }
            return Finding(subject: "resource \(name)", level: .ok, message: message)
        }
        return offers
            + inventory.warnings.map { Finding(subject: "devices", level: .warning, message: $0) }
    }

    /// Runs a container for each free GPU, and checks that `nvidia-smi -L` lists only that GPU.
    ///
    /// `arguments` returns the command line that makes this executable call `runContainer`.
    package static func tryGPUs(
        _ census: GPUCensus, offering inventory: DeviceInventory, for directory: String,
        runtime: String?, arguments: (_ folder: String, _ device: String) -> [String]
    ) -> [Finding] {
        inventory.offered.compactMap { entry in
            guard let card = census.card(of: entry) else { return nil }
            let subject = "GPU \(entry.device.shortName)"
            guard card.processes.isEmpty else {
                return Finding(
                    subject: subject, level: .ok, message: "\(card.model): in use, so not tried")
            }
            let found = trial(of: subject, expecting: "", directory, runtime) {
                arguments($0, entry.name)
            }
            return found.level == .ok && DriverReport.uuids(inListing: found.message) == [card.uuid]
                ? Finding(
                    subject: subject, level: .ok,
                    message: "\(card.model): a task saw just this one (\(card.uuid))")
                : Finding(
                    subject: subject, level: .warning,
                    message:
                        "a task should see just \(card.uuid), but 'nvidia-smi -L' gave: \(found.message)"
                )
        }
    }
}
