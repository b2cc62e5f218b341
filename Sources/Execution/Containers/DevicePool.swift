package import Model

/// Hands out this node's devices, each to one container at a time, or a GPU in parts.
///
/// The scheduler only counts; this decides which devices a container gets. The runner stores each
/// assignment with its container, so a restarted daemon rebuilds the pool from what it inherits.
package struct DevicePool: Sendable {
    /// The node's devices; a named resource without devices is only counted.
    private var offered: Set<Device>
    /// Idle devices, least recently used first, so that a retry avoids a broken one.
    private var free: [Device]
    private var held: [ContainerID: [Device]] = [:]
    /// The parts of the containers in `held` that share their GPU, in MiB.
    private var parts: [ContainerID: UInt32] = [:]
    private let mutation: NodeMutation?
    /// The latest GPU readings.
    private var readings: [GPUReading] = []
    /// The devices in use by programs outside Magpie.
    private var busy: Set<Device> = []
    /// The GPUs that outside programs compute on, although they leave most of the memory free.
    private var contended: Set<Device> = []
    /// Since when each assigned GPU has been idle.
    private var idleSince: [Device: Instant] = [:]

    /// The utilization from which a GPU with outside programs is used last, in percent.
    private static let contendedPercent: UInt64 = 20
    /// The highest utilization of an idle GPU, in percent; a desktop causes a little.
    private static let idlePercent: UInt64 = 2

    /// Creates the pool, reserving the devices of adopted containers that may still have processes.
    init(_ devices: [Device], inheriting containers: [AdoptedContainer], mutation: NodeMutation?) {
        (offered, self.mutation) = (Set(devices), mutation)
        for container in containers where !mutation.isOn(.forgetsInheritedDevices) {
            switch container.state {
            case .created, .started, .noted, .used, .stopped, .killed, .exitedBeforeStop, .pause:
                held[container.id] = container.devices
                guard container.gpuMebibytes > 0 else { continue }
                parts[container.id] =
                    mutation.isOn(.forgetsInheritedParts) ? 1 : container.gpuMebibytes
            case .exited, .failed, .vanished, .declined: break
            }
        }
        let taken = Set(held.values.joined())
        free = devices.filter { !taken.contains($0) }
    }

    /// Replaces the node's device list; containers keep their assigned devices, even renamed ones.
    mutating func replace(with offer: DeviceOffer) {
        offered = Set(offer.devices)
        for (id, devices) in offer.held where held[id] != nil { held[id] = devices }
        let taken = Set(held.values.joined())
        free = offer.devices.filter { !taken.contains($0) }
    }

    /// Records new GPU readings.
    mutating func read(_ readings: [GPUReading], at now: Instant) {
        let (assigned, former) = (Set(held.values.joined()), idleSince)
        (self.readings, idleSince, contended) = (readings, [:], [])
        for (index, reading) in readings.enumerated() {
            guard let percent = reading.percent else { continue }
            if percent >= Self.contendedPercent, !reading.outsiders.isEmpty {
                contended.insert(reading.device)
            }
            guard percent <= Self.idlePercent, assigned.contains(reading.device) else { continue }
            let since = former[reading.device] ?? now
            idleSince[reading.device] = since
            self.readings[index].idleSeconds = UInt64(clamping: (now - since).components.seconds)
        }
        if !mutation.isOn(.ignoresBusyGPUs) { busy = Set(readings.filter(\.isBusy).map(\.device)) }
    }

    /// Assigns devices, contended and then `avoided` ones last; changes nothing and fails if too few are free.
    mutating func assign(
        _ resources: Resources, to id: ContainerID, avoiding avoided: Set<String> = []
    ) -> Bool {
        var chosen: [Device] = []
        if resources.gpuMebibytes > 0 {
            guard let card = layout.card(for: resources.gpuMebibytes, avoiding: avoided) else {
                return false
            }
            chosen = [card.device]
        }
        for entry in resources.counts.entries
        where offered.contains(where: { $0.resource == entry.name }) {
            let usable = usable(entry.name)
            let all = usable.filter { !contended.contains($0) } + usable.filter(contended.contains)
            let available =
                all.filter { !avoided.contains($0.shortName) }
                + all.filter { avoided.contains($0.shortName) }
            // A device in use counts against the total, even if it is no longer offered.
            let heldCount = Set(held.values.joined()).count { $0.resource == entry.name }
            let unusedCount = offered.count { $0.resource == entry.name } - heldCount
            guard min(available.count, unusedCount) >= entry.count else { return false }
            chosen += available.prefix(Int(entry.count))
        }
        guard !chosen.isEmpty else { return true }
        free.removeAll(where: Set(chosen).contains)
        held[id] = chosen
        if resources.gpuMebibytes > 0 { parts[id] = resources.gpuMebibytes }
        return true
    }

    /// Frees the devices of a container that has exited or will never start.
    mutating func release(_ id: ContainerID) {
        guard let devices = held.removeValue(forKey: id) else { return }
        parts[id] = nil
        for index in readings.indices { readings[index].taskMebibytes[id] = nil }
        for device in devices { idleSince[device] = nil }
        // Don't free a device that another container also holds, as one with a part or with an
        // unreadable record may.
        let taken = Set(held.values.joined())
        free += devices.filter { offered.contains($0) && !taken.contains($0) }
    }

    /// The devices of a resource that a container could get now.
    package func usable(_ resource: String) -> [Device] {
        free.filter { $0.resource == resource && !busy.contains($0) }
    }

    /// How many unassigned GPUs are in use by outside programs.
    package var busyCount: Int { busy.isEmpty ? 0 : free.count(where: busy.contains) }

    /// How many of the usable GPUs are slowed down by outside programs.
    package var contendedCount: Int {
        contended.isEmpty ? 0 : usable(ResourceCounts.gpu).count(where: contended.contains)
    }

    /// Every GPU that the node offers, with the task that uses it and its latest reading.
    package var gpus: [GPUReading] {
        offered.filter { $0.resource == ResourceCounts.gpu }.sorted {
            ($0.name.count, $0) < ($1.name.count, $1)
        }.prefix(GPUReading.countMax).map { device in
            var reading = reading(of: device) ?? GPUReading(device, model: "")
            reading.holder = holders(of: device).first?.task
            reading.parts = parts(on: device)
            if idleSince[device] == nil { reading.idleSeconds = 0 }
            return reading
        }
    }

    /// The devices of a container.
    func devices(of id: ContainerID) -> [Device] { held[id] ?? [] }

    /// The latest readings of a container's GPUs, with their parts.
    func readings(of id: ContainerID) -> [GPUReading] {
        devices(of: id).compactMap(reading(of:)).map {
            var reading = $0
            reading.parts = parts(on: $0.device)
            return reading
        }
    }

    /// The different sizes of the offered GPUs that take parts, in MiB, rising.
    package var gpuSizes: [UInt32] { readings.filter { offered.contains($0.device) }.sharedSizes }

    /// What lies on each GPU; empty if the node neither has parts nor could take any.
    package var layout: GPULayout {
        guard !parts.isEmpty || readings.contains(where: { $0.sharedMebibytes != nil }) else {
            return GPULayout()
        }
        let all =
            free.filter { !contended.contains($0) } + free.filter(contended.contains)
            + Set(held.values.joined()).sorted()
        return GPULayout(all.filter { $0.resource == ResourceCounts.gpu }.map(card))
    }

    private func card(_ device: Device) -> GPULayout.Card {
        var card = GPULayout.Card(device: device)
        (card.isBusy, card.isContended) = (busy.contains(device), contended.contains(device))
        card.isOffered = offered.contains(device)
        let (latest, holders) = (reading(of: device), holders(of: device))
        let measured = mutation.isOn(.ignoresGPUMemoryUse) ? nil : latest
        for id in holders {
            if let part = parts[id] {
                card.parts[id] = max(part, measured?.taskMebibytes[id] ?? 0)
            } else if !mutation.isOn(.sharesWholeGPUs) {
                card.owners.append(id)
            }
        }
        guard card.isOffered, let size = latest?.sharedMebibytes else { return card }
        // A process that hangs in the driver keeps its memory after its container has ended.
        let left = (measured?.taskMebibytes ?? [:]).filter { !holders.contains($0.key) }.values
        card.mebibytes = (left + [measured?.outsideMebibytes ?? 0]).reduce(size) {
            $0 - min($0, $1)
        }
        return card
    }

    private func reading(of device: Device) -> GPUReading? {
        readings.first { $0.device == device }
    }

    private func holders(of device: Device) -> [ContainerID] {
        held.filter { $0.value.contains(device) }.keys.sorted()
    }

    private func parts(on device: Device) -> [GPUReading.Part] {
        let used = reading(of: device)?.taskMebibytes
        return holders(of: device).prefix(GPUReading.partsMax).compactMap { id in
            parts[id].map { .init(task: id.task, mebibytes: $0, usedMebibytes: used?[id]) }
        }
    }
}

extension ResourceCounts {
    /// These counts, raised to cover the devices that a container holds.
    func covering(_ devices: [Device]) -> ResourceCounts {
        var held = ResourceCounts()
        for device in devices { held[device.resource] += 1 }
        return self + held.left(after: self)
    }
}

/// What a node offers besides CPU and memory, after a change.
package struct DeviceOffer: Sendable {
    /// The amount of each resource.
    package var counts: ResourceCounts
    /// The node's devices, one for each unit of a named resource that is backed by devices.
    package var devices: [Device]
    /// The devices already assigned to containers, under the names in the updated device list.
    var held: [ContainerID: [Device]]

    /// The node's labels, which may name the GPU model; `nil` if unchanged.
    package var labels: [String]?

    /// Describes the named resources and devices that the node offers.
    package init(counts: ResourceCounts, devices: [Device], held: [ContainerID: [Device]]) {
        self.counts = counts
        self.devices = devices
        self.held = held
    }
}
