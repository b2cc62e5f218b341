import Content
import Model

/// How long a node that lacks a task's data leaves the task to nodes that may have it.
///
/// The delay is the estimated fetch time, up to a bound, so waiting in vain at most doubles the
/// cost. It counts from when the task became claimable, so a backlog gets no delay, and a long
/// array spreads to all nodes.
///
/// Source: Zaharia et al., "Delay Scheduling" (EuroSys 2010).
struct DataDelay {
    /// The assumed speed of a fetch: about that of gigabit Ethernet.
    static let bytesPerSecond = Double(100 << 20)

    /// An estimate of what the node would have to fetch, without small trees and images.
    private let missingBytes: Double

    /// Adds up the missing data; `imageBytes` is the image's size if the node lacks it.
    init(for spec: TaskSpec, parentOutputs: [FileTree], trees: TreeRetention, imageBytes: UInt64) {
        var bytes = imageBytes < TreeSketch.sizeBytesMin ? 0 : Double(imageBytes)
        for tree in spec.uploads + parentOutputs
        where tree.sizeBytes >= TreeSketch.sizeBytesMin && trees[tree.digest] == nil {
            let sketch = spec.sketches.first { $0.tree == tree.digest }
            bytes += Double(tree.sizeBytes) * (sketch.map(trees.samples.missingShare) ?? 1)
        }
        missingBytes = bytes
    }

    /// The delay; zero when nothing large is missing.
    func length(atMost limit: Duration) -> Duration {
        .milliseconds(Int64(1_000 * min(missingBytes / Self.bytesPerSecond, limit.seconds)))
    }
}
