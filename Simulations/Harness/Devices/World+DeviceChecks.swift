import Cluster
import Model

/// Checks the runtime's containers: no device is shared but in parts, and no resource count is exceeded.
extension World {
    /// Sometimes changes a machine's GPUs, and notifies its daemon.
    func changeDevices(of machine: Machine) {
        guard machine.node != nil, machine.frozenUntil <= now,
            let gpus = devices.change(from: machine.offer.devices, duringFaults: isSafetyPhase)
        else { return }
        machine.offer.devices = gpus
        machine.offer.counts[ResourceCounts.gpu] = UInt32(gpus.count)
        var held: [ContainerID: [Device]] = [:]
        for id in machine.runtime.ids { held[id] = machine.runtime[id]?.devices }
        counts.deviceChanges += 1
        let offer = DeviceOffer(counts: machine.offer.counts, devices: gpus, held: held)
        tell(machine, .devicesChanged(offer))
    }

    /// Checks that a new container shares no GPU, and does not overcommit any of its node's named
    /// resources.
    func checkDevices(of id: ContainerID, on machine: Machine) {
        guard let new = machine.runtime[id], !new.counts.isEmpty || !new.devices.isEmpty else {
            return
        }
        counts.deviceAssignments += new.devices.count
        let wanted = new.gpuMebibytes > 0 ? 1 : Int(new.counts[ResourceCounts.gpu])
        if new.devices.count != wanted || Set(new.devices).count != wanted
            || !new.devices.allSatisfy(machine.offer.devices.contains)
        {
            let names = new.devices.map(\.name)
            checker.fail("\(machine.name) gave \(names) to \(id), for \(wanted) GPUs", at: now)
        }
        var (used, shared) = (new.counts, Set<Device>())
        for other in machine.runtime.ids where other != id {
            guard let container = machine.runtime[other] else { continue }
            if case .ended = container.phase { continue }
            used = used + container.counts
            if container.gpuMebibytes > 0 { shared.formUnion(container.devices) }
            guard let device = container.devices.first(where: new.devices.contains),
                new.gpuMebibytes == 0 || container.gpuMebibytes == 0
            else { continue }
            checker.fail(
                "\(device.name) of \(machine.name) has two holders: \(other) and \(id)", at: now)
        }
        used[ResourceCounts.gpu] += UInt32(shared.count)
        // Adopted containers may already use more than the node offers, so check only the resources
        // that the new container asks for.
        for name in new.counts.entries.map(\.name) where used[name] > machine.offer.counts[name] {
            checker.fail(
                "\(machine.name) exceeds its count of \(name): \(used[name]) of "
                    + "\(machine.offer.counts[name]) with \(id)", at: now)
        }
    }
}
