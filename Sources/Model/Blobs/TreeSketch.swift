/// A sample of a large tree's blobs, used to estimate how much of the tree a node already has.
///
/// Blobs are drawn with a probability proportional to their size. The draw depends on a blob's
/// digest, so trees that share most of their bytes share most of their samples.
///
/// Source: Broder, "On the resemblance and containment of documents" (1997), weighted by size.
package struct TreeSketch: Hashable, Sendable {
    /// The digest of the sampled tree.
    package var tree: BlobDigest
    /// The first four bytes of each sampled blob's digest; at most `sampleCount` values.
    package var samples: [UInt32]

    /// How many blobs a sketch samples.
    package static let sampleCount = 8
    /// The maximum number of sketches for a task: one for each installed folder, one for the inputs
    /// and one for an array's entries.
    package static let countMax = TaskSoftware.countMax + 2
    /// Trees below this size get no sketch, and do not affect task placement.
    package static let sizeBytesMin: UInt64 = 16 << 20

    /// Describes a tree by its samples.
    package init(tree: BlobDigest, samples: [UInt32]) {
        (self.tree, self.samples) = (tree, samples)
    }
}

extension FieldFormat<TreeSketch> {
    static let sketch = Self(
        write: { sketch, writer in
            sketch.tree.encode(into: &writer)
            writer.list(sketch.samples) { $0.varint(UInt64($1)) }
        },
        read: { (reader) throws(CodecError) in
            TreeSketch(
                tree: try BlobDigest(from: &reader),
                samples: try reader.list(
                    max: TreeSketch.sampleCount, FieldFormat<UInt32>.varint32.read))
        })
}
