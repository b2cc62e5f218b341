import Content
import Model

/// How long a node that lacks a task's data waits before claiming it, so that a node with the data
/// can claim it first.
///
/// The delay is the estimated fetch time, up to a bound, so waiting in vain at most doubles the
/// cost. The delay starts when the task becomes claimable, so a backlog is not delayed, and a long
/// array spreads to all nodes. After a few seconds, the node keeps waiting only while `DataWaits`
/// expects a node with the data to take the task.
///
/// Source: Zaharia et al., "Delay Scheduling" (EuroSys 2010).
struct DataDelay {
    /// The assumed speed of a fetch: about that of gigabit Ethernet.
    static let bytesPerSecond = Double(100 << 20)

    /// The estimated bytes that the node must fetch for a task, ignoring small trees and images.
    private let missingBytes: Double
    /// The tree with the most missing bytes, and the time to fetch them.
    private(set) var largest: (tree: FileTree, fetchTime: Duration)?

    /// Adds up the missing data; `imageBytes` is the image's size if the node lacks it.
    init(for spec: TaskSpec, parentOutputs: [FileTree], trees: TreeRetention, imageBytes: UInt64) {
        var bytes = imageBytes < TreeSketch.sizeBytesMin ? 0 : Double(imageBytes)
        for tree in spec.uploads + spec.dataTrees + parentOutputs
        where tree.sizeBytes >= TreeSketch.sizeBytesMin && trees[tree.digest] == nil {
            let sketch = spec.sketches.first { $0.tree == tree.digest }
            let missing = Double(tree.sizeBytes) * (sketch.map(trees.samples.missingShare) ?? 1)
            let time = Self.fetchTime(of: missing, atMost: StealPolicy.dataDelayLimit)
            if time > largest?.fetchTime ?? .zero { largest = (tree, time) }
            bytes += missing
        }
        missingBytes = bytes
    }

    /// How long to leave the task to nodes with its data; zero when nothing large is missing here.
    func length(atMost limit: Duration) -> Duration {
        Self.fetchTime(of: missingBytes, atMost: limit)
    }

    static func fetchTime(of bytes: Double, atMost limit: Duration) -> Duration {
        .milliseconds(Int64(1_000 * min(bytes / bytesPerSecond, limit.seconds)))
    }
}
