import Glibc
package import Model

extension TreeManifest {
    /// Samples the tree's blobs for its sketch, reading only manifest pages.
    ///
    /// For each sample, every blob draws an exponentially distributed number, with the blob's size
    /// as the rate. The smallest draw wins, so a blob's chance is proportional to its size. Draws
    /// are seeded by digest, so they are the same in every tree.
    package func sketch(from source: some BlobSource) throws -> TreeSketch {
        var winners = Array(
            repeating: (time: Double.infinity, sample: UInt32(0)), count: TreeSketch.sampleCount)
        try forEachSummary(from: source) { page in
            for blob in page.blobs {
                let seed = blob.digest.bytes.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
                var generator = SeededGenerator(seed: seed)
                for index in winners.indices {
                    let time = -log(1 - generator.fraction()) / Double(blob.sizeBytes)
                    if time < winners[index].time { winners[index] = (time, UInt32(seed >> 32)) }
                }
            }
        }
        return TreeSketch(tree: tree.digest, samples: winners.filter(\.time.isFinite).map(\.sample))
    }
}
