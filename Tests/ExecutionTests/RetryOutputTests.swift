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

/// The outputs of a retried array include those of the array members that had already completed.
@Suite struct RetryOutputTests {
    private let original = FileCluster.task(1)
    private let retry = FileCluster.task(2)
    private let child = FileCluster.task(3)
    private let trees = (0..<5).map(FileCluster.tree)

    private func chunk(_ number: Int, of array: TaskID) -> TaskID {
        PartNames(array: array).id(ofChunk: number)
    }

    /// Runs an array of six members in chunks of two, where members 3, 5 and 6 fail; returns the
    /// spec that retries those three.
    private func runOriginal(in cluster: FileCluster) throws -> TaskSpec {
        var spec = FileCluster.array(6, on: 0)
        spec.array?.chunkSize = 2
        spec.retention = .seconds(30)
        cluster.submit(1, spec)
        for (number, failed) in [[], [0], [0, 1]].enumerated() {
            var outputs = AttemptOutputs(files: trees[number])
            if !failed.isEmpty { outputs.failedMembers = MemberBitmap(failed) }
            try cluster.finish(chunk(number, of: original), code: failed.isEmpty ? 0 : 1, outputs)
        }
        cluster.run(for: .seconds(10)) { cluster.state(1) == .failed }
        spec.array?.indices = MemberIndices(rising: [3, 5, 6])
        spec.retried = [RetriedArray(id: original, memberCount: 6, completeCount: 3)]
        return spec
    }

    private func finishRetry(in cluster: FileCluster) throws {
        for number in 0...1 {
            try cluster.finish(chunk(number, of: retry), AttemptOutputs(files: trees[3 + number]))
        }
        cluster.run(for: .seconds(10)) { cluster.state(2) == .complete }
    }

    private func gather(on node: Int) -> TaskSpec {
        FileCluster.plain(after: [Dependency(on: retry, upload: "")], on: node)
    }

    private func fillStore(in cluster: FileCluster) {
        cluster.discard(FileCluster.task(1), retry)
        cluster.run(for: FileCluster.timing.unnamedGrace * 2)
        cluster.tell(0, .blobs(.usage(usedBytes: 10_000, budgetBytes: 100)))
        cluster.run(for: .seconds(5))
    }

    @Test func `a retried array is kept past its retention and a restart, and supplies its files`()
        throws
    {
        let cluster = try FileCluster(1)
        cluster.submit(2, try runOriginal(in: cluster))
        cluster.run(for: .seconds(100))
        try finishRetry(in: cluster)
        try cluster.start(0)
        cluster.run(for: .seconds(10))
        cluster.submit(3, gather(on: 0))
        try cluster.finish(child)
        let expected = [
            OutputPart(tree: trees[0].digest, firstIndex: 1),
            OutputPart(tree: trees[1].digest, firstIndex: 3, replacedBy: [trees[3].digest]),
            OutputPart(tree: trees[3].digest, firstIndex: 3),
            OutputPart(tree: trees[4].digest, firstIndex: 6),
        ]
        #expect(cluster.createdSpec(of: child)?.files?.imports.map(\.parts) == [expected])
        cluster.run(for: .seconds(300)) { cluster.state(1) == nil }
        #expect(cluster.state(1) == nil && cluster.state(2) == nil)
    }

    @Test func `a full store keeps the original's files while the retry or its dependent is open`()
        throws
    {
        let cluster = try FileCluster(1)
        var spec = try runOriginal(in: cluster)
        spec.retention = nil
        cluster.submit(2, spec)
        fillStore(in: cluster)
        #expect(cluster[0].trees.contains(trees[0].digest))
        cluster.submit(3, gather(on: 9))
        try finishRetry(in: cluster)
        fillStore(in: cluster)
        #expect(cluster[0].trees.contains(trees[0].digest))
        _ = cluster.reply(0, .cancel(child))
        fillStore(in: cluster)
        #expect(cluster[0].trees.isEmpty)
    }

    @Test func `a dependent fails when the original was collected before the retry was known`()
        throws
    {
        let cluster = try FileCluster(1)
        let spec = try runOriginal(in: cluster)
        cluster.run(for: .seconds(300)) { cluster.state(1) == nil }
        cluster.submit(2, spec)
        try finishRetry(in: cluster)
        cluster.submit(3, gather(on: 0))
        cluster.run(for: .seconds(5))
        let status = try cluster.status(child, at: 0)
        #expect(status.state == .failed && status.reason.contains("retry of task \(original)"))
        #expect(cluster.createdSpec(of: child) == nil)
    }

    @Test func `a spec holds as many retried arrays as the limit, and no more`() {
        var spec = FileCluster.array(1, on: 0)
        let array = RetriedArray(id: original, memberCount: 2, completeCount: 1)
        spec.retried = Array(repeating: array, count: RetriedArray.countMax)
        #expect(spec.isReadable)
        spec.retried.append(array)
        #expect(!spec.isReadable)
    }
}
