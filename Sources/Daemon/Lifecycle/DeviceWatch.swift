import Cluster
import Logging
import Model
import Runner

/// Keeps what a node offers in step with the CDI specs, which may be written after the daemon starts.
struct DeviceWatch: Sendable {
    private let settings: ResourceSettings
    private let logger: Logger
    private var catalog: DeviceCatalog
    /// What the specs gave when they were last read.
    private(set) var inventory = DeviceInventory()

    /// How often the files are compared with those that were read.
    private static let interval: Duration = .seconds(2)
    /// How long the writer of a spec gets to finish it.
    private static let writeTime: Duration = .milliseconds(500)

    /// Reads the specs, and logs their devices and problems.
    init(_ settings: ResourceSettings, logger: Logger) {
        self.settings = settings
        self.logger = logger
        catalog = settings.readCatalog()
        takeInventory()
    }

    /// Tells the runner and the node of each change, until it is canceled.
    func run(_ runner: ContainerRunner, report: @Sendable (NodeEvent) -> Void) async throws {
        var watch = self
        while true {
            try await Task.sleep(for: Self.interval)
            guard !watch.catalog.isCurrent else { continue }
            try await Task.sleep(for: Self.writeTime)
            let before = watch.inventory
            watch.catalog = settings.readCatalog()
            watch.takeInventory()
            let now = watch.inventory
            let held = runner.replaceInventory(with: now)
            guard !now.offersSame(as: before) else { continue }
            report(
                .devicesChanged(DeviceOffer(counts: now.counts, devices: now.devices, held: held)))
        }
    }

    private mutating func takeInventory() {
        let before = inventory
        inventory = settings.inventory(of: catalog)
        for warning in inventory.warnings where !before.warnings.contains(warning) {
            logger.warning("\(warning)")
        }
        for device in before.devices where !inventory.devices.contains(device) {
            logger.warning("no longer offering the device \(device.name)")
        }
        for device in inventory.devices where !before.devices.contains(device) {
            logger.info("offering the device \(device.name)")
        }
    }
}
