import Cluster
import Model

/// Gives GPUs two sizes, and lets tasks ask for parts of them; some use more than they ask for.
struct PartWorkload {
    /// What one daemon has been told of its GPUs.
    struct Daemon {
        var instance: UInt64 = 0
        var readings: [[GPUReading]] = []
        /// For each claim, the number of the last reading before its grant.
        var readingAtGrant: [ContainerID: Int] = [:]
    }

    var isOn = false
    var random: SeededGenerator
    private var daemons: [Int: Daemon] = [:]

    /// The parts that tasks ask for, in GiB; an array asks for one of the first two.
    private static let sizes: [UInt32] = [4, 8, 8, 20, 20, 30, 60]

    /// Seeds a separate generator, so that runs without parts are unaffected.
    init(seed: UInt64) { random = SeededGenerator(seed: seed ^ 0x6770_755F_7061_7274) }

    /// A GPU's memory, in MiB; every daemon with GPUs offers a large one.
    static func mebibytes(of device: Device) -> UInt32 {
        device == DeviceWorkload.installed[0] ? 24 << 10 : 80 << 10
    }

    subscript(machine: Machine) -> Daemon {
        get {
            daemons[machine.index].flatMap { $0.instance == machine.instance ? $0 : nil }
                ?? Daemon(instance: machine.instance)
        }
        set { daemons[machine.index] = newValue }
    }

    /// Decides whether the run has parts.
    mutating func draw(for scenario: Scenario) {
        isOn = random.happens(scenario.partChance)
    }

    /// Sometimes gives a task or an array a part, in place of any whole GPUs.
    mutating func equip(_ spec: inout TaskSpec) {
        guard isOn, spec.ranks == nil, spec.retried.isEmpty, random.happens(0.4) else { return }
        let choice = random.index(below: spec.array == nil ? Self.sizes.count : 2)
        spec.resources.counts[ResourceCounts.gpu] = 0
        spec.resources.gpuMebibytes = Self.sizes[choice] << 10
    }
}

/// The GPU driver's readings, and the invariants of parts.
extension World {
    /// Tells a daemon what its GPUs hold; outside programs and overuse end with the faults.
    func readGPUs(of machine: Machine, busy: Set<Device>) {
        let readings = machine.offer.devices.map { device in
            var reading = GPUReading(device, model: "A100")
            (reading.isBusy, reading.percent) = (busy.contains(device), 50)
            guard parts.isOn else { return reading }
            let size = PartWorkload.mebibytes(of: device)
            reading.memoryBytes = UInt64(size) << 20
            if isSafetyPhase, reading.isBusy || parts.random.happens(0.2) {
                reading.outsideMebibytes = UInt32(parts.random.index(below: Int(size)))
            }
            for (id, part) in liveParts(on: device, of: machine) {
                let isGreedy = isSafetyPhase && id.token.index.isMultiple(of: 5)
                // In every other run, the remaining tasks have yet to allocate their memory.
                let usual = scenario.seed.isMultiple(of: 2) ? part / 2 : 0
                reading.taskMebibytes[id] = isGreedy ? 2 * part : usual
            }
            return reading
        }
        if parts.isOn { parts[machine].readings.append(readings) }
        tell(machine, .gpusRead(readings))
    }

    /// Records which readings a node had when it was granted a claim.
    func noteReadings(at id: ContainerID, on machine: Machine) {
        guard parts.isOn else { return }
        parts[machine].readingAtGrant[id] = max(parts[machine].readings.count - 1, 0)
    }

    /// Checks that a new part fits on its card beside the others, and beside what is really used.
    ///
    /// The card was chosen at some time since the grant, so one of the readings since must allow it.
    func checkPart(of id: ContainerID, on machine: Machine) {
        guard let new = machine.runtime[id], new.gpuMebibytes > 0, let device = new.devices.first
        else { return }
        let (all, size) = (liveParts(on: device, of: machine), PartWorkload.mebibytes(of: device))
        if all.count > 1 { counts.sharedParts += 1 }
        let card = "\(device.name) of \(machine.name)"
        guard all.reduce(0, { $0 + $1.part }) <= size else {
            return checker.fail(
                "the parts on \(card) add up to more than it has, with \(id)", at: now)
        }
        let daemon = parts[machine]
        let known = daemon.readings.dropFirst(daemon.readingAtGrant[id] ?? 0).joined()
        let fits = known.contains { reading in
            reading.device == device
                && all.reduce(reading.outsideMebibytes) {
                    $0 + max($1.part, reading.taskMebibytes[$1.id] ?? 0)
                } <= size
        }
        if !fits { checker.fail("\(id) got memory of \(card) that is in use", at: now) }
    }

    /// Checks that a task is warned only if a part on its card has been seen to be exceeded.
    func checkWarning(to id: ContainerID, on machine: Machine) {
        counts.partWarnings += 1
        guard let container = machine.runtime[id] else { return }
        let reading = parts[machine].readings.last?.first { container.devices.contains($0.device) }
        let isExceeded = reading?.taskMebibytes.contains { other, used in
            used > machine.runtime[other]?.gpuMebibytes ?? 0
        }
        guard container.gpuMebibytes == 0 || isExceeded != true else { return }
        checker.fail(
            "\(machine.name) warned \(id), although no part on its GPU is exceeded", at: now)
    }

    private func liveParts(on device: Device, of machine: Machine) -> [(
        id: ContainerID, part: UInt32
    )] {
        machine.runtime.ids.compactMap { id in
            guard let container = machine.runtime[id], container.gpuMebibytes > 0,
                container.devices.contains(device)
            else { return nil }
            if case .ended = container.phase { return nil }
            return (id, container.gpuMebibytes)
        }
    }
}
