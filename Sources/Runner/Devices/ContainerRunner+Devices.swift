import Foundation
package import Model

/// Keeps the assignment of devices with the containers, and checks it against their processes.
///
/// An exit is reported five seconds after the kill at the latest, but a process that hangs in a driver
/// can outlast that. Its container then stays, and its devices go to nobody else.
extension ContainerRunner {
    /// The node cannot give a container its devices now; the task is not at fault.
    struct DevicesUnavailable: Error {
        let reason: String
    }

    /// How often a container whose processes survive their kill is looked at again.
    private static let removalRetrySeconds = 2

    /// Gives a container the devices that the core has chosen, and returns their edits.
    func claim(_ devices: [Device], for paths: ContainerPaths) throws -> DeviceEdits {
        guard !devices.isEmpty else { return DeviceEdits() }
        deviceLock.lock()
        defer { deviceLock.unlock() }
        let inventory = inventory
        let entries = try devices.map { device in
            guard let entry = inventory.offered.first(where: { $0.device == device })
            else { throw DevicesUnavailable(reason: "the node has no device \(device.name)") }
            return entry
        }
        let edits: DeviceEdits
        do {
            edits = try DeviceEdits(for: entries)
        } catch {
            throw DevicesUnavailable(reason: error.description)
        }
        let record = DeviceRecord(
            nodes: Set(entries.flatMap(\.exclusiveNodes)),
            hasCleanup: edits.hooks.contains { $0.stage == "poststop" })
        for (id, other) in lock.withLock({ self.entries }) {
            guard let held = other.devices?.devices(in: inventory),
                let device = held.first(where: devices.contains),
                !other.hasEnded || !processes(of: ContainerPaths(id, configuration)).isEmpty
            else { continue }
            throw DevicesUnavailable(
                reason: "processes of task \(id.task) still hold the device \(device.name)")
        }
        update(paths.id) { $0.devices = record }
        return edits
    }

    /// Uses another inventory from now on; returns each container's devices by their names in it.
    package func replaceInventory(with newer: DeviceInventory) -> [ContainerID: [Device]] {
        deviceLock.withLock {
            lock.withLock {
                newerInventory = newer
                return entries.compactMapValues { $0.devices?.devices(in: newer) }
            }
        }
    }

    /// Writes the assignment to disk, for the next daemon; call it before the container has a process.
    func recordDevices(of plan: ContainerPlan, _ paths: ContainerPaths) throws(RunnerError) {
        guard var record = entry(paths.id)?.devices else { return }
        record.groups = bundles.deviceGroups(plan)
        try record.write(to: paths)
    }

    /// Why a device's hook kept a container from being made; `nil` for any other failure.
    ///
    /// The container is then declined: a node with a broken driver must not fail the whole queue.
    func hookFailure(in failure: ContainerFailure, _ paths: ContainerPaths) -> String? {
        // The words of crun, and of runc.
        guard entry(paths.id)?.devices != nil, failure.code != 127,
            failure.message.contains("executing hook") || failure.message.contains("hook #")
        else { return nil }
        let output = Files.text(paths.hookLog)?.split(separator: "\n").last
        return "a hook of the device's CDI spec failed: " + failure.message
            + (output.map { ": \($0)" } ?? "")
    }

    /// Takes over the assignment of an earlier daemon; returns the devices by their present names.
    func adoptDevices(of id: ContainerID) -> [Device] {
        let paths = ContainerPaths(id, configuration)
        guard let record = DeviceRecord.read(paths, inventory) else { return [] }
        update(id) { $0.devices = record }
        if entry(id)?.hasEnded == true { cleanDevices(of: id) }
        return record.devices(in: inventory)
    }

    /// Has the runtime run the `poststop` hooks now, and not when the next task has the devices.
    func cleanDevices(of id: ContainerID) {
        if entry(id)?.devices?.hasCleanup == true { destroy(ContainerPaths(id, configuration)) }
    }

    /// Puts a container's removal off while its processes hold devices; returns whether it did.
    func postponesRemoval(of paths: ContainerPaths) -> Bool {
        guard entry(paths.id)?.devices != nil, !processes(of: paths).isEmpty else { return false }
        endAll(paths)
        guard !processes(of: paths).isEmpty else { return false }
        pool.asyncAfter(deadline: .now() + .seconds(Self.removalRetrySeconds)) { [weak self] in
            self?.perform(paths.id, .remove)
        }
        return true
    }
}
