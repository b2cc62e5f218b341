import Foundation
import Glibc
import Model

/// Which devices a container has; written into its bundle before any process of it exists.
struct DeviceRecord: Codable, Sendable {
    /// The identities of the device nodes that this container holds.
    ///
    /// Device names would not be stable: a regenerated CDI spec may rename or swap GPUs.
    var nodes: Set<String>
    /// The group IDs needed to open the devices, for exec sessions that run as another user.
    var groups: [UInt32] = []
    /// Whether a hook must run before the next task gets the devices.
    var hasCleanup = false
    /// The container's part of its GPU, in MiB; `nil` if it shares no device.
    var gpuMebibytes: UInt32?

    /// Writes the record atomically.
    func write(to paths: ContainerPaths) throws(RunnerError) {
        try Files.replace(paths.deviceFile, with: (try? JSONEncoder().encode(self)) ?? Data())
    }

    /// Reads the record of a container's devices; `nil` if the container has none.
    ///
    /// An unreadable record is treated as listing all devices, since the container may hold any.
    static func read(_ paths: ContainerPaths, _ inventory: DeviceInventory) -> DeviceRecord? {
        guard Files.exists(paths.deviceFile) || errno != ENOENT else { return nil }
        let data = Data(Files.read(paths.deviceFile) ?? [])
        return (try? JSONDecoder().decode(DeviceRecord.self, from: data))
            ?? DeviceRecord(nodes: Set(inventory.offered.flatMap(\.nodes)), hasCleanup: true)
    }

    /// The devices in `inventory` that this container holds.
    func devices(in inventory: DeviceInventory) -> [Device] {
        inventory.offered.filter { !$0.nodes.isDisjoint(with: nodes) }.map(\.device)
    }
}
