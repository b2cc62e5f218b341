import Glibc
package import Model
import OperatingSystem

/// Decides which NVIDIA GPUs tasks may use, from all GPU driver reports since the daemon started.
package struct GPUCensus: Sendable {
    /// The usable cards, as input to the device catalog.
    package struct Roll: Equatable, Sendable {
        /// The index of each GPU that tasks may use, keyed by its device's minor number.
        var usable: [UInt64: Int] = [:]
        /// The minor numbers of the cards that MIG partitions.
        var sliced: Set<UInt64> = []
        /// Whether the machine is a Jetson, whose GPU works only with a CDI spec.
        var isTegra = false
        /// Warnings for the operator.
        var problems: [String] = []
    }

    /// The indexes or UUIDs of the GPUs named by `--exclude-gpu`.
    private let excluded: [String]
    private let visible: String?
    /// Every card that the driver ever reported, ordered by the index it first had.
    private var known: [DriverReport.Card] = []
    /// The GPU driver's latest successful report.
    private var answer: DriverReport?
    /// Why driver queries have failed since the last successful one.
    private var failure: String?
    /// Whether the GPU driver reported a version mismatch since the last successful query.
    private var isMismatch = false
    /// Whether the driver has been asked, and has neither answered nor failed yet.
    package var isWaiting = false

    /// A GPU counts as busy if programs outside Magpie use over `1 / busyDivisor` of its memory.
    private static let busyDivisor: UInt64 = 10
    /// Memory of no compute process counts only above `1 / idleDivisor` of the card, since the
    /// driver has some of its own.
    private static let idleDivisor: UInt64 = 64
    /// The most programs outside Magpie that a `GPUReading` lists.
    private static let outsidersMax = 3
    private static let machineMemoryBytes = UInt64(
        sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE)))

    /// Starts without a driver report.
    package init(excluded: [String] = [], visible: String? = nil) {
        (self.excluded, self.visible) = (excluded, visible)
    }

    /// Records a driver report, successful or not.
    package mutating func read(_ report: DriverReport) {
        (failure, isWaiting) = (report.failure, false)
        isMismatch = failure != nil && (isMismatch || report.isMismatch)
        guard failure == nil else { return }
        answer = report
        for card in report.cards {
            if let index = known.firstIndex(where: { $0.uuid == card.uuid }) {
                known[index] = card
            } else {
                known.append(card)
            }
        }
    }

    /// The usable cards; without any driver report, each device node counts as a card.
    package var roll: Roll {
        // A GPU given by UUID or index cannot be identified until the driver answers.
        if isWaiting && (!excluded.isEmpty || visible != nil)
            || answer == nil && excluded.contains(where: { $0.hasPrefix("GPU-") })
        {
            return Roll(problems: [
                "no GPU is offered until nvidia-smi has said which ones to leave out"
            ])
        }
        let cards =
            answer == nil
            ? GPUDriver.minors.map { (minor: $0, uuid: "") }
            : known.map { (minor: $0.minor, uuid: $0.uuid) }
        func index(of word: String) -> Int? {
            cards.indices.first {
                Self.names(word, $0, cards[$0].uuid)
            }
        }
        // Like CUDA, read `CUDA_VISIBLE_DEVICES` only up to the first unknown entry.
        let given = visible.map {
            Array(
                $0.split { $0 == "," || $0 == " " }.map { index(of: String($0)) }.prefix {
                    $0 != nil
                })
        }
        var roll = Roll(sliced: Set(known.filter(\.isSliced).map(\.minor)))
        roll.isTegra = isTegra
        for (place, card) in cards.enumerated()
        where given?.contains(place) != false && !excluded.map(index).contains(place)
            && !isLost(card.uuid)
        {
            roll.usable[card.minor] = place
        }
        roll.problems = excluded.filter { index(of: $0) == nil }.map {
            "--exclude-gpu \($0): there is no such GPU; 'nvidia-smi -L' lists them"
        }
        if let given, given.count < cards.count {
            roll.problems.append(
                "CUDA_VISIBLE_DEVICES leaves the node \(given.count) of \(cards.count) GPUs")
        }
        return roll
    }

    /// What is wrong with the cards or their driver, on a node that offers these devices.
    package func faults(offering inventory: DeviceInventory) -> [MachineFault] {
        let gone = known.indices.filter { isLost(known[$0].uuid) }
        let missed = gone.filter { index in
            !excluded.contains { Self.names($0, index, known[index].uuid) }
        }
        let lost =
            gone.isEmpty
            ? (answer?.lost ?? []).map { "the GPU at \($0)" } : missed.map { "GPU \($0)" }
        return [
            lost.isEmpty ? nil : MachineFault(.gpuLost, lost.joined(separator: ", ")),
            driverFault(offering: inventory),
        ].compactMap { $0 }
    }

    /// How many GPUs the machine has, excluded ones too; `nil` while its driver does not say.
    package func count(offering inventory: DeviceInventory) -> Int? {
        guard known.isEmpty else { return known.count }
        guard !isWaiting, failure == nil || !GPUDriver.hasCard else { return nil }
        return inventory.offered.count { $0.spec.resource == ResourceCounts.gpu }
    }

    /// The node label for the offered GPUs' model, if all are the same model.
    package func label(for inventory: DeviceInventory) -> String? {
        let models = Set(
            inventory.offered.filter { $0.spec.resource == ResourceCounts.gpu }.map {
                card(of: $0)?.model ?? ""
            })
        let word = models.joined().lowercased().filter {
            $0.isASCII && ($0.isLetter || $0.isNumber)
        }
        return models.count == 1 && !word.isEmpty ? GPULabel.prefix + word.prefix(24) : nil
    }

    /// What to tell the operator if the offered GPUs are of several models.
    package func mixture(in inventory: DeviceInventory, on host: String) -> String? {
        let cards = inventory.offered.compactMap(card)
        guard Set(cards.map(\.model)).count > 1,
            let smallest = cards.min(by: { $0.memoryBytes ?? 0 < $1.memoryBytes ?? 0 }),
            let index = known.firstIndex(of: smallest)
        else { return nil }
        return
            "the cards differ, and a task may get any; to leave out the \(smallest.model), use "
            + "\(OptionChange("exclude-gpu", adding: "\(index)", on: [host]))"
    }

    /// Describes the offered GPUs; `tasks` lists the tasks' PIDs on each device.
    package func readings(of inventory: DeviceInventory, tasks: DeviceUsers) -> [GPUReading] {
        inventory.offered.compactMap { entry in
            card(of: entry).map {
                reading(of: $0, as: entry.device, containers: tasks[entry.device])
            }
        }
    }

    /// Describes one card; `containers` has the PIDs of the tasks that hold it, if any do.
    func reading(of card: DriverReport.Card, as device: Device, containers: [ContainerID: [Int32]]?)
        -> GPUReading
    {
        var reading = GPUReading(device, model: card.model)
        // The machine's programs and page cache use such memory too, so a part could not be kept.
        (reading.memoryBytes, reading.isExclusive) = (
            card.memoryBytes, card.isExclusive || card.sharesMemory
        )
        reading.reservedBytes = card.reservedBytes ?? 0
        var processes = card.processes
        if failure == nil {
            (reading.usedBytes, reading.percent) = (card.usedBytes, card.percent)
        } else {
            // The query failed; assume the last reported processes use the GPU until they exit.
            processes.removeAll { !Files.exists("/proc/\($0.id)") }
        }
        // Find the processes outside the tasks that hold the GPU. A PID that is missing from
        // our `/proc` may belong to such a task, so it does not count.
        let outsiders = processes.filter { process in
            containers.map {
                !$0.values.joined().contains(process.id) && Files.exists("/proc/\(process.id)")
            } ?? true
        }.sorted { $0.usedBytes ?? 0 > $1.usedBytes ?? 0 }
        let unknown = containers == nil && !card.sharesMemory ? card.usedBytes ?? 0 : 0
        let outside = outsiders.reduce(0) { $0 + ($1.usedBytes ?? unknown) }
        let size = card.memoryBytes ?? (card.sharesMemory ? Self.machineMemoryBytes : .max)
        reading.isBusy = outside > size / Self.busyDivisor
        let others = failure == nil ? Self.unlistedBytes(on: card) : 0
        reading.outsideMebibytes = UInt32(clamping: (outside + others) >> 20)
        reading.taskMebibytes = (containers ?? [:]).compactMapValues { ids in
            let sizes = processes.filter {
                ids.contains($0.id) && Files.exists("/proc/\($0.id)")
            }
            .compactMap(\.usedBytes)
            return sizes.isEmpty ? nil : UInt32(clamping: sizes.reduce(0, +) >> 20)
        }
        reading.outsiders = outsiders.prefix(Self.outsidersMax).map(Self.describe).joined(
            separator: ", ")
        return reading
    }

    /// The card for a device entry; `nil` if unknown or MIG-partitioned.
    func card(of entry: DeviceCatalog.Entry) -> DriverReport.Card? { card(minor: entry.minor) }

    func card(minor: UInt64?) -> DriverReport.Card? {
        known.last { $0.minor == minor && !$0.isSliced }
    }

    private var isTegra: Bool { known.contains(where: \.isTegra) }

    private func driverFault(offering inventory: DeviceInventory) -> MachineFault? {
        let gpus = inventory.offered.filter { $0.spec.resource == ResourceCounts.gpu }
        let offersCard = gpus.contains { $0.minor != nil }
        // The NVIDIA driver is not needed if the node offers only other vendors' GPUs.
        let needsDriver = offersCard || gpus.isEmpty
        if isWaiting { return needsDriver ? MachineFault(.gpuDriverAwaited) : nil }
        // Also count GPUs that the driver reported earlier: under WSL, GPUs have no device node.
        if let failure, !known.isEmpty || GPUDriver.hasCard {
            return isMismatch && needsDriver
                ? MachineFault(.gpuDriverMismatch) : MachineFault(.gpuDriverFailing, failure)
        }
        return offersCard && !isTegra && !GPUDriver.hasUVMNode ? MachineFault(.gpuUVMMissing) : nil
    }

    /// The memory that no compute process accounts for, such as a desktop's.
    private static func unlistedBytes(on card: DriverReport.Card) -> UInt64 {
        let sizes = card.processes.compactMap(\.usedBytes)
        guard let used = card.usedBytes, sizes.count == card.processes.count else { return 0 }
        let rest = used - min(used, sizes.reduce(0, +))
        return rest > (card.memoryBytes ?? .max) / idleDivisor ? rest : 0
    }

    private static func names(_ word: String, _ index: Int, _ uuid: String) -> Bool {
        word == "\(index)" || word.hasPrefix("GPU-") && uuid.hasPrefix(word)
    }

    private func isLost(_ uuid: String) -> Bool {
        answer?.cards.contains { $0.uuid == uuid && !$0.needsReset } == false
    }

    /// Formats a process's owner, name and PID; a rootless node infers the owner from the cgroup.
    private static func describe(_ process: DriverReport.Process) -> String {
        var owner = Files.owner(ofEntry: "/proc/\(process.id)")
        if let rootless = RootlessUser.current {
            let slice = Files.text("/proc/\(process.id)/cgroup")?.split(separator: "/").first {
                $0.hasPrefix("user-")
            }
            owner = owner == 0 ? rootless.hostUser : slice.flatMap { UInt32($0.filter(\.isNumber)) }
        }
        let user = owner.map { "\(NameService.user($0)?.name ?? "UID \($0)")'s " } ?? ""
        return "\(user)\(process.name) (PID \(process.id))"
    }
}
