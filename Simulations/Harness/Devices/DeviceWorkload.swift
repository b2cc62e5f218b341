import Cluster
import Model

/// Gives nodes GPUs and licences, and lets some tasks ask for them.
struct DeviceWorkload {
    /// The name of a resource that is only counted, and has no devices.
    static let licence = "licence"
    /// The GPUs of every machine; a daemon offers some of them.
    static let installed = (0..<4).map { Device(resource: ResourceCounts.gpu, name: "gpu=\($0)") }

    /// The largest count of a resource that a task asks for; every node offers at least this many.
    private static let requestMax = 2

    private var random: SeededGenerator
    /// The random generator for changes to a running daemon's GPUs.
    private var changes: SeededGenerator
    private(set) var isOn = false
    /// The GPUs that every daemon of a study offers.
    var fixed: [Device] = []

    /// Seeds separate generators, so that devices do not affect the run's other draws.
    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x6465_7669_6365_7321)
        changes = SeededGenerator(seed: seed ^ 0x6364_695F_7370_6563)
    }

    /// Decides whether the run has devices.
    mutating func draw(for scenario: Scenario) {
        isOn = random.happens(scenario.deviceChance)
    }

    /// Lets a task ask for GPUs, licences, both or neither.
    mutating func equip(_ spec: inout TaskSpec) {
        guard isOn else { return }
        for name in [ResourceCounts.gpu, Self.licence] where random.happens(0.2) {
            spec.resources.counts[name] = UInt32(1 + random.index(below: Self.requestMax))
        }
    }

    /// Gives a starting daemon a random number of licences, and a random selection of GPUs in
    /// random order.
    mutating func equip(_ configuration: inout NodeConfiguration) {
        if !fixed.isEmpty {
            configuration.devices = fixed
            configuration.capacity.counts[ResourceCounts.gpu] = UInt32(fixed.count)
        }
        guard isOn else { return }
        let gpuCount = Self.requestMax + random.index(below: 3)
        configuration.devices = Array(Self.installed.shuffled(using: &random).prefix(gpuCount))
        configuration.capacity.counts = ResourceCounts([
            ResourceCounts.gpu: UInt32(gpuCount),
            Self.licence: UInt32(Self.requestMax + random.index(below: 3)),
        ])
    }

    /// Occasionally picks a new set of GPUs for a running daemon; `nil` for no change.
    ///
    /// During faults, the set may briefly be empty.
    mutating func change(from old: [Device], duringFaults: Bool) -> [Device]? {
        guard isOn, old.isEmpty ? changes.happens(0.3) : duringFaults && changes.happens(0.1)
        else { return nil }
        let isGone = !old.isEmpty && changes.happens(0.3)
        let count = isGone ? 0 : Self.requestMax + changes.index(below: 3)
        return Array(Self.installed.shuffled(using: &changes).prefix(count))
    }

    /// Simulates unreadable container records: the runner then reports all devices as in use.
    mutating func damage(_ containers: inout [AdoptedContainer]) {
        for index in containers.indices
        where !containers[index].devices.isEmpty && random.happens(0.1) {
            (containers[index].devices, containers[index].gpuMebibytes) = (Self.installed, 0)
        }
    }
}
