import Cluster
import Logging
import Model
import Runner

/// Updates the node's devices from the CDI specs and the GPU driver, which may load late.
struct DeviceWatch: Sendable {
    private let settings: ResourceSettings
    private let logger: Logger
    private var driver: GPUDriver?
    private var census: GPUCensus
    private var roll: GPUCensus.Roll
    private var catalog: DeviceCatalog
    private var nextQuestion = ContinuousClock.now
    /// The devices found at the last read of the CDI specs and the GPU driver.
    private(set) var inventory = DeviceInventory()
    private(set) var readings: [GPUReading] = []

    /// How often the CDI specs are polled; the GPU driver is polled at most this often.
    private static let interval: Duration = .seconds(2)
    /// How long to wait for a changed CDI spec file to be fully written.
    private static let writeTime: Duration = .milliseconds(500)
    /// How long startup waits for the GPU driver; short, so that the lease survives.
    private static let startWait: Duration = .seconds(4)
    /// The pause after a GPU driver query, as a multiple of the query's time, up to `pauseMax`.
    private static let pauseFactor = 10
    private static let pauseMax: Duration = .seconds(30)

    /// Reads the CDI specs, queries the GPU driver, and logs the devices and problems.
    init(_ settings: ResourceSettings, logger: Logger) {
        (self.settings, self.logger, driver) = (settings, logger, settings.driver)
        census = settings.census(asking: driver, waiting: Self.startWait)
        roll = census.roll
        catalog = settings.readCatalog(roll)
        takeInventory()
    }

    /// The node's labels, with the GPUs' model.
    var labels: [String] { settings.labels(adding: census.label(for: inventory)) }

    var faults: [MachineFault] {
        let busy = readings.filter(\.isBusy).map { "GPU \($0.device.shortName): \($0.outsiders)" }
            .joined(separator: "; ")
        return census.faults(offering: inventory) + inventory.faults
            + (busy.isEmpty ? [] : [MachineFault(.gpuBusy, busy)])
    }

    /// A copy of this watch with initial GPU readings; call it once the runner has found the
    /// containers of an earlier daemon.
    func reading(beside runner: ContainerRunner) -> DeviceWatch {
        var watch = self
        watch.readings = census.readings(of: inventory, tasks: runner.deviceUsers)
        return watch
    }

    /// Reports each device change to the runner and the core, until canceled.
    func run(
        _ runner: ContainerRunner, report: @Sendable (NodeEvent) -> Void,
        faults: ([MachineFault]) -> Void
    ) async throws {
        var watch = self
        let thread = BlockingQueue(width: 1)
        var gpuCount: Int?
        while true {
            try await Task.sleep(for: Self.interval)
            let before = watch
            var tasks = await watch.askDriver(runner, on: thread)
            if !watch.catalog.isCurrent || watch.census.roll != watch.roll
                || watch.labels != before.labels
            {
                try await Task.sleep(for: Self.writeTime)
                // Create the GPUs' `/dev` files, which are missing if their driver was loaded after
                // the daemon started.
                await thread.run { GPUDriver.makeNodes() }
                watch.roll = watch.census.roll
                watch.catalog = settings.readCatalog(watch.roll)
                watch.takeInventory()
                let now = watch.inventory
                var offer = DeviceOffer(
                    counts: now.counts, devices: now.devices,
                    held: runner.replaceInventory(with: now))
                offer.labels = watch.labels
                if !now.offersSame(as: before.inventory) || watch.labels != before.labels {
                    report(.devicesChanged(offer))
                    // The last readings name the devices as they were.
                    if !watch.readings.isEmpty { tasks = tasks ?? [:] }
                }
            }
            if let tasks {
                watch.readings = await thread.run { [watch] in
                    watch.census.readings(
                        of: watch.inventory,
                        tasks: tasks.merging(runner.deviceUsers) {
                            $0.merging($1, uniquingKeysWith: +)
                        })
                }
                report(.gpusRead(watch.readings))
            }
            if let count = watch.census.count(offering: watch.inventory), count != gpuCount {
                gpuCount = count
                report(.gpusCounted(count))
            }
            // Report faults last, so that the node knows the busy GPUs before it takes tasks.
            faults(watch.faults)
        }
    }

    /// Queries the GPU driver and returns the tasks' PIDs per device; `nil` if not due.
    private mutating func askDriver(_ runner: ContainerRunner, on thread: BlockingQueue) async
        -> DeviceUsers?
    {
        let start = ContinuousClock.now
        guard start >= nextQuestion else { return nil }
        (driver, nextQuestion) = (driver ?? settings.driver, start + Self.pauseMax)
        guard let driver else { return nil }
        let (tasks, answer) = await thread.run {
            (runner.deviceUsers, driver.report(waiting: GPUDriver.answerTimeMax))
        }
        if let answer { census.read(answer) }
        nextQuestion = .now + min((.now - start) * Self.pauseFactor, Self.pauseMax)
        return tasks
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
