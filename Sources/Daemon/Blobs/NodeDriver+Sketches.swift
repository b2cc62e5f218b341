import Cluster
import Model
import Runner

extension NodeDriver {
    /// Sketches a new task's large trees, reusing other tasks' sketches where possible.
    func sketches(for spec: TaskSpec) async throws -> [TreeSketch] {
        var sketches: [TreeSketch] = []
        for tree in spec.uploads where tree.sizeBytes >= TreeSketch.sizeBytesMin {
            guard sketches.count < TreeSketch.countMax else { break }
            var sketch = try await read { $0.sketch(of: tree.digest) }
            if sketch == nil { sketch = await blobs.store.sketch(of: tree.digest) }
            if let sketch { sketches.append(sketch) }
        }
        return sketches
    }
}
