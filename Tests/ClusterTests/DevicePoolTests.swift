import Model
import Testing

@testable import Cluster

/// A node's only GPU goes to the next task when its holder's container has ended, and no sooner.
@Suite struct DevicePoolTests {
    private static let device = Device(resource: "gpu", name: "a/gpu=0")

    enum Holder: CaseIterable {
        case running, declined, stuckInCreation, inherited, orphaned, leaseLapsed
    }

    @Test(arguments: Holder.allCases)
    func `a device is free only when its container has ended`(holder: Holder) throws {
        var rig = try NodeRig {
            $0.capacity.counts["gpu"] = 1
            $0.devices = [Self.device]
        }
        var spec = TaskSpec(command: ["train"])
        spec.resources.counts["gpu"] = 1
        let tasks = (1...2).map { TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | $0)) }
        let made = rig.submit(spec, id: tasks[0])
        var id = try #require(made)
        func assignments() -> [[Device]] {
            rig.commands.compactMap {
                guard $0.id != made, case .create(_, let devices) = $0.command else { return nil }
                return devices
            }
        }
        if holder != .declined, holder != .stuckInCreation {
            rig.step(.container(id, .created))
            rig.step(.container(id, .started))
        }
        switch holder {
        case .running, .declined: break
        case .stuckInCreation: rig.run(for: ContainerSupervisor.creationTimeMax + .seconds(1))
        case .inherited, .orphaned, .leaseLapsed:
            if holder == .orphaned { id = ContainerID(task: id.task, token: .zero) }
            if holder == .leaseLapsed { rig.sleep(for: .seconds(600)) }
            var found = rig.found(id, .started)
            found.devices = [Self.device]
            try rig.restart(finding: [found])
        }
        _ = rig.submit(spec, id: tasks[1])
        #expect(assignments().isEmpty)
        rig.step(
            .container(id, holder == .declined ? .declined("") : .exited(ExitStatus(code: 137))))
        rig.run(for: .seconds(30))
        #expect(assignments() == [[Self.device]])
    }
}
