package import Model

/// What a node offers besides CPU and memory: the operator's counts, and the devices behind them.
package struct DeviceInventory: Sendable {
    /// The amount of each resource.
    package private(set) var counts = ResourceCounts()
    /// What the operator should know or fix.
    package private(set) var warnings: [String] = []
    /// The devices that tasks may get.
    private(set) var offered: [DeviceCatalog.Entry] = []

    /// Offers nothing.
    package init() {}

    /// Offers all GPUs, and the devices of other classes that the operator has named.
    ///
    /// A count for a resource with devices limits how many are offered. Without devices it is a plain
    /// count, except for GPUs whose spec may be the one that was skipped.
    package init(_ catalog: DeviceCatalog, counts wanted: [String: UInt32]) {
        warnings = catalog.problems
        let gpu = ResourceCounts.gpu
        for name in Set(wanted.keys).union([gpu]).sorted() {
            let found = catalog.entries.filter { $0.spec.resource == name }
            let count = wanted[name] ?? UInt32(found.count)
            let isDescribed = catalog.resources.contains(name)
            guard isDescribed || name == gpu && catalog.hasUnreadableSpec else {
                counts[name] = count
                guard name == gpu, count > 0 else { continue }
                warnings.append(
                    "--resource gpu=\(count): no CDI spec describes a GPU, so GPUs are only counted "
                        + "and tasks get no device; generate a spec, and restart the daemon")
                continue
            }
            offered += found.prefix(Int(count))
            counts[name] = min(count, UInt32(found.count))
            guard count > found.count else { continue }
            warnings.append(
                "--resource \(name)=\(count): the CDI specs have \(found.count) usable devices, so "
                    + "the node offers \(found.count)")
        }
        var seen: Set<String> = []
        for entry in offered {
            do {
                _ = try DeviceEdits(for: [entry])
            } catch {
                if seen.insert(error.description).inserted { warnings.append(error.description) }
            }
        }
    }

    /// The devices that tasks may get.
    package var devices: [Device] { offered.map(\.device) }
}

extension DeviceCatalog.Entry {
    /// How the core knows it.
    var device: Device { Device(resource: spec.resource, name: name) }
}
