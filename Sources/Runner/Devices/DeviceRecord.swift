import Foundation
import Glibc
import Model

/// Which devices a container has; written into its bundle before any process of it exists.
struct DeviceRecord: Codable, Sendable {
    /// The identities of the device nodes that only this container may have.
    ///
    /// Names are not stable: a regenerated spec may rename a GPU, or give its name to another.
    var nodes: Set<String>
    /// The group IDs that an exec session as another user needs to open the devices.
    var groups: [UInt32] = []
    /// Whether a hook must run before the next task gets the devices.
    var hasCleanup = false

    /// Writes the record atomically.
    func write(to paths: ContainerPaths) throws(RunnerError) {
        try Files.replace(paths.deviceFile, with: (try? JSONEncoder().encode(self)) ?? Data())
    }

    /// Reads a container's record; `nil` if it has no devices.
    ///
    /// An unreadable record stands for all devices, since the container may have any.
    static func read(_ paths: ContainerPaths, _ inventory: DeviceInventory) -> DeviceRecord? {
        guard Files.exists(paths.deviceFile) || errno != ENOENT else { return nil }
        let data = Data(Files.read(paths.deviceFile) ?? [])
        return (try? JSONDecoder().decode(DeviceRecord.self, from: data))
            ?? DeviceRecord(nodes: Set(inventory.offered.flatMap(\.nodes)), hasCleanup: true)
    }

    /// The offered devices that nobody else may get while the container lives.
    func devices(in inventory: DeviceInventory) -> [Device] {
        inventory.offered.filter { !$0.nodes.isDisjoint(with: nodes) }.map(\.device)
    }
}
