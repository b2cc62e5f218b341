import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// A node's only GPU passes to the next task only once the previous task's container has ended.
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

    private static func offer(_ names: [String], held: [ContainerID: [Device]] = [:]) -> NodeEvent {
        .devicesChanged(
            DeviceOffer(
                counts: ResourceCounts(["gpu": UInt32(names.count)]),
                devices: names.map { Device(resource: "gpu", name: $0) }, held: held))
    }

    private static func task(_ number: UInt64) -> TaskID {
        TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | number))
    }

    private func assigned(_ rig: NodeRig) -> [String] {
        rig.commands.flatMap { entry -> [String] in
            guard case .create(_, let devices) = entry.command else { return [] }
            return devices.map(\.name)
        }
    }

    @Test(arguments: [false, true])
    func `a GPU that appears later is advertised, and gets a task`(isArray: Bool) throws {
        var rig = try NodeRig()
        var spec = isArray ? TaskSpec.array(of: 3, parallel: 3) : TaskSpec(command: ["train"])
        spec.resources.counts["gpu"] = 1
        _ = rig.submit(spec, id: Self.task(1))
        #expect(assigned(rig).isEmpty)
        rig.step(Self.offer(["a"]))
        rig.run(for: .seconds(5))
        #expect(assigned(rig) == ["a"])
        #expect(rig.node.nodes(at: rig.now).first?.capacity.counts["gpu"] == 1)
    }

    @Test func `a GPU stays with its container when the names change`() throws {
        var rig = try NodeRig()
        rig.step(Self.offer(["a"]))
        var spec = TaskSpec(command: ["train"])
        spec.resources.counts["gpu"] = 1
        let made = rig.submit(spec, id: Self.task(1))
        let holder = try #require(made)
        rig.step(Self.offer(["b", "a"], held: [holder: [Device(resource: "gpu", name: "b")]]))
        _ = rig.submit(spec, id: Self.task(2))
        _ = rig.submit(spec, id: Self.task(3))
        #expect(assigned(rig) == ["a", "a"])
        rig.step(Self.offer([]))
        rig.step(.container(holder, .exited(ExitStatus(code: 0))))
        rig.run(for: .seconds(5))
        #expect(rig.creates(of: Self.task(3)).isEmpty)
    }

    @Test func `a task that a node declines waits, and the cause is recorded`() throws {
        var rig = try NodeRig()
        let made = rig.submit(TaskSpec(command: ["train"]), id: Self.task(1))
        rig.step(.container(try #require(made), .declined("the hook has no driver")))
        #expect(rig.node.startFailure(of: Self.task(1)) == "the hook has no driver")
        // Other users can see the wait reason, so it must omit the details of the error.
        let wait = rig.node.waits(at: rig.now).wait(of: Self.task(1))
        #expect(wait?.kind == .backoff && wait?.reason.contains("driver") == false)
    }
}
