package import Model

/// The stored trees' sketches, used to estimate how much of another tree is already here.
package struct StoredSamples: Sendable {
    private var sketches: [BlobDigest: [UInt32]] = [:]
    /// For each sampled blob, how often it occurs in the stored trees' sketches.
    private var counts: [UInt32: Int] = [:]

    /// How many trees have a sketch.
    var count: Int { sketches.count }

    /// Records a stored tree's sketch; idempotent.
    mutating func add(_ sketch: TreeSketch) {
        guard sketches[sketch.tree] == nil else { return }
        sketches[sketch.tree] = sketch.samples
        for sample in sketch.samples { counts[sample, default: 0] += 1 }
    }

    /// Forgets the sketch of a tree that is no longer stored.
    mutating func remove(_ tree: BlobDigest) {
        for sample in sketches.removeValue(forKey: tree) ?? [] {
            counts[sample] = counts[sample].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
    }

    /// The estimated fraction (0…1) of a tree's bytes that this node lacks; it errs towards 1.
    package func missingShare(of sketch: TreeSketch) -> Double {
        guard !sketch.samples.isEmpty else { return 1 }
        return Double(sketch.samples.count { counts[$0] == nil }) / Double(sketch.samples.count)
    }
}
