import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Scheduling

/// Tests with an array of twelve members, which fail immediately on some nodes or GPUs but run
/// normally elsewhere.
@Suite struct QuickFailureTests {
    private final class Sweep {
        let cluster: FileCluster
        private var ended: Set<ContainerID> = []

        /// Makes a cluster with room for one array member per GPU, or per node if there are no
        /// GPUs.
        init(nodes: Int, gpus: UInt32 = 0) throws {
            cluster = try FileCluster(nodes) { _, configuration in
                guard gpus > 0 else { return }
                configuration.capacity = Resources(cpuMillis: 8_000, memoryBytes: 8 << 30)
                configuration.capacity.counts["gpu"] = gpus
                configuration.devices = (0..<gpus).map {
                    Device(resource: "gpu", name: "gpu=\($0)")
                }
            }
            var spec = FileCluster.plain()
            spec.array = ArraySpec(indices: MemberIndices(1...12))
            spec.resources.cpuMillis = 1_000
            if gpus > 0 { spec.resources.counts["gpu"] = 1 }
            cluster.submit(1, spec)
            cluster.run(for: .seconds(1))
        }

        /// For `seconds`, ends every array member that starts on these nodes (or only on `gpu`),
        /// and returns how many it ended.
        func end(on nodes: [Int], gpu: String? = nil, code: Int32 = 1, seconds: Int) -> Int {
            let before = ended.count
            var outputs = AttemptOutputs()
            outputs.failedMembers = code == 0 ? nil : MemberBitmap([0])
            for _ in 0..<seconds {
                for (node, id) in cluster.starts where nodes.contains(node) {
                    guard self.gpu(of: id, on: node) == gpu, ended.insert(id).inserted else {
                        continue
                    }
                    cluster.tell(node, .container(id, .exited(ExitStatus(code: code))))
                    cluster.store(outputs, of: id, on: node)
                }
                cluster.run(for: .seconds(1))
            }
            return ended.count - before
        }

        private func gpu(of id: ContainerID, on node: Int) -> String? {
            for entry in cluster[node].commands where entry.id == id {
                if case .create(_, let devices) = entry.command { return devices.first?.shortName }
            }
            return nil
        }
    }

    /// How many array members fail before a node backs off; the node may claim one more while the
    /// last failure is being stored.
    private let streak = QuickFailures.streakMin...QuickFailures.streakMin + 1

    @Test func `a failing node tries one member after each backoff, which doubles`() throws {
        let sweep = try Sweep(nodes: 2)
        #expect(streak.contains(sweep.end(on: [0], seconds: 15)))
        // The node tries one array member when each backoff ends, soon after 60 and 180 seconds.
        #expect([40, 25, 95, 25].map { sweep.end(on: [0], seconds: $0) } == [0, 1, 0, 1])
    }

    @Test func `a failing node preempts no task for a member`() throws {
        let sweep = try Sweep(nodes: 2)
        try #require(streak.contains(sweep.end(on: [0], seconds: 10)))
        var spec = FileCluster.plain(on: 0)
        (spec.resources.cpuMillis, spec.priority, spec.isPreemptible) = (1_000, -1, true)
        let victim = try sweep.cluster.launch(spec, as: FileCluster.task(2))
        sweep.cluster.pass(15)
        #expect(!sweep.cluster.wasStopped(victim))
    }

    @Test func `a failing GPU is avoided while the node's other one goes on`() throws {
        let sweep = try Sweep(nodes: 1, gpus: 2)
        let failed = sweep.end(on: [0], gpu: "0", seconds: 15)
        #expect(streak.contains(failed))
        #expect(sweep.end(on: [0], gpu: "1", code: 0, seconds: 30) == 12 - failed)
    }

    @Test(arguments: [1, 2])
    func `an array that fails everywhere is not slowed down`(nodes: Int) throws {
        #expect(try Sweep(nodes: nodes).end(on: [0, 1], seconds: 30) == 12)
    }
}
