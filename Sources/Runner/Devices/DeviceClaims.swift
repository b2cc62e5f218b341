import Foundation
package import Model

/// For each device, the PIDs in each container that holds it.
package typealias DeviceUsers = [Device: [ContainerID: [Int32]]]

/// Tracks which container holds which devices, and checks that a holder's processes are gone.
///
/// An exit is reported at most five seconds after the kill, but a process hung in a device driver
/// can live longer. Its container is then not removed, and its devices are not reassigned.
final class DeviceClaims: @unchecked Sendable {
    private let runtime: ContainerRuntime
    private let isOver: @Sendable (ContainerID) -> Bool
    private let lock = NSLock()
    private var current: DeviceInventory
    private var records: [ContainerID: DeviceRecord] = [:]

    init(runtime: ContainerRuntime, isOver: @escaping @Sendable (ContainerID) -> Bool) {
        self.runtime = runtime
        self.isOver = isOver
        current = runtime.configuration.devices
    }

    var inventory: DeviceInventory { lock.withLock { current } }

    var users: DeviceUsers {
        lock.withLock { records.mapValues { $0.devices(in: current) } }.reduce(into: [:]) {
            users, held in
            let processes = runtime.processes.all(
                of: ContainerPaths(held.key, runtime.configuration))
            for device in held.value { users[device, default: [:]][held.key] = processes }
        }
    }

    /// Assigns a container the devices that the core chose, and returns their CDI edits.
    ///
    /// With a `part`, in MiB, the container shares its GPU with others that have one.
    ///
    /// - Throws: `EarlyEnd` when the node cannot provide them now; the task is not at fault.
    func claim(_ devices: [Device], part: UInt32, for paths: ContainerPaths, usesHost: Bool) throws
        -> DeviceEdits
    {
        guard !devices.isEmpty else { return DeviceEdits() }
        lock.lock()
        defer { lock.unlock() }
        let entries = try devices.map { device in
            guard let entry = current.offered.first(where: { $0.device == device })
            else { throw EarlyEnd(.declined("the node has no device \(device.name)")) }
            return entry
        }
        let edits: DeviceEdits
        do {
            edits = try DeviceEdits(for: entries, usesHost: usesHost)
        } catch {
            throw EarlyEnd(.declined(error.description))
        }
        for (id, other) in records {
            let sharesGPU = part > 0 && other.gpuMebibytes != nil
            let common = other.devices(in: current).filter(devices.contains)
            guard
                let device = common.first(where: { !sharesGPU || $0.resource != ResourceCounts.gpu }
                ),
                !isOver(id) || hasProcesses(ContainerPaths(id, runtime.configuration))
            else { continue }
            throw EarlyEnd(
                .declined("processes of task \(id.task) still hold the device \(device.name)"))
        }
        records[paths.id] = DeviceRecord(
            nodes: Set(entries.flatMap(\.exclusiveNodes)),
            hasCleanup: edits.hooks.contains { $0.stage == "poststop" },
            gpuMebibytes: part > 0 ? part : nil)
        return edits
    }

    func replaceInventory(with newer: DeviceInventory) -> [ContainerID: [Device]] {
        lock.withLock {
            current = newer
            return records.mapValues { $0.devices(in: newer) }
        }
    }

    /// Saves a container's device assignment, so that a restarted daemon can find it; call this
    /// before the container has any process.
    func record(groups: @autoclosure () -> [UInt32], _ paths: ContainerPaths) throws(RunnerError) {
        guard var record = record(of: paths) else { return }
        record.groups = groups()
        try record.write(to: paths)
    }

    /// Leaves the task to other nodes if a CDI hook made container creation fail.
    ///
    /// Otherwise a node with a broken GPU driver would fail every queued task.
    func checkHooks(after failure: ContainerFailure, _ paths: ContainerPaths) throws(EarlyEnd) {
        // Match the messages with which crun and runc report a failed hook.
        guard record(of: paths) != nil, failure.code != 127,
            failure.message.contains("executing hook") || failure.message.contains("hook #")
        else { return }
        let output = Files.text(paths.hookLog)?.split(separator: "\n").last
        let cause = failure.message + (output.map { ": \($0)" } ?? "")
        throw EarlyEnd(.declined("a hook of the device's CDI spec failed: \(cause)"))
    }

    /// Adopts the devices that an earlier daemon gave a container; returns their current names, and
    /// the container's part of its GPU.
    func adopt(_ paths: ContainerPaths) -> (devices: [Device], part: UInt32) {
        guard let record = DeviceRecord.read(paths, inventory) else { return ([], 0) }
        lock.withLock { records[paths.id] = record }
        if isOver(paths.id) { clean(paths) }
        return (record.devices(in: inventory), record.gpuMebibytes ?? 0)
    }

    /// Runs the `poststop` hooks now, before the next task gets the devices.
    func clean(_ paths: ContainerPaths) {
        if record(of: paths)?.hasCleanup == true { runtime.destroy(paths) }
    }

    /// Kills a device-holding container's leftover processes; returns whether any survive.
    func areStuck(in paths: ContainerPaths) -> Bool {
        guard record(of: paths) != nil, hasProcesses(paths) else { return false }
        runtime.processes.endAll(paths)
        return hasProcesses(paths)
    }

    func release(_ id: ContainerID) { lock.withLock { records[id] = nil } }

    private func record(of paths: ContainerPaths) -> DeviceRecord? {
        lock.withLock { records[paths.id] }
    }

    private func hasProcesses(_ paths: ContainerPaths) -> Bool {
        !runtime.processes.all(of: paths).isEmpty
    }
}
