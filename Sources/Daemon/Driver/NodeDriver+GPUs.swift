import Cluster
import ControlAPI
import Model

extension NodeDriver {
    /// How many times to poll for GPU readings, per 100 nodes; querying 100 nodes takes a second.
    private static let gpuLooksMax = 20
    private static let gpuLookInterval: Duration = .milliseconds(50)

    /// Each node's reported GPUs, after a short wait for the `wanted` nodes that have GPUs.
    func gpus(awaiting wanted: (NodeStatus) -> Bool = { _ in true }) async throws -> [NodeID:
        [GPUView]]
    {
        let nodes = try await read { $0.nodes(at: Self.now) }
        let awaited = nodes.filter {
            $0.state == .alive && $0.capacity.counts[ResourceCounts.gpu] > 0 && wanted($0)
        }.map(\.id)
        for _ in 0..<Self.gpuLooksMax * (1 + nodes.count / 100) where !awaited.isEmpty {
            _ = try await request(.nodeUse)
            let known = try await read { $0.gpus(at: Self.now) }
            if awaited.allSatisfy({ known[$0]?.isAwaited == false }) { break }
            try await Task.sleep(for: Self.gpuLookInterval)
        }
        return try await read { $0.gpuViews }
    }
}

extension Node {
    /// The GPUs of this node, and of the peers that have answered lately.
    var gpuViews: [NodeID: [GPUView]] {
        gpus(at: NodeDriver.now).filter { !$1.readings.isEmpty }.mapValues {
            $0.readings.map { reading in
                var view = GPUView(
                    reading, task: reading.holder.map(shownID),
                    submitter: reading.holder.flatMap(spec)?.submitter)
                let parts = reading.parts.map {
                    GPUPartView(
                        $0, task: shownID(of: $0.task), submitter: spec(of: $0.task)?.submitter)
                }
                view.parts = parts.isEmpty ? nil : parts
                return view
            }
        }
    }

    /// The ID that users see: a chunk appears as its first array member, and a rank as its task.
    func shownID(of task: TaskID) -> String {
        let spec = spec(of: task)
        guard let chunk = spec?.chunk, let index = chunk.indices.first else {
            return "\(spec?.owningTask ?? task)"
        }
        return MemberID(array: "\(chunk.array)", index: index).description
    }
}
