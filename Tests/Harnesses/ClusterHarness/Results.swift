import Model
import Testing

@testable import Cluster
@testable import Content
@testable import Table

extension FileCluster {
    /// Gives a node a disk on which 100 bytes must stay free; the store's budget defaults to a
    /// quarter of the disk.
    func giveDisk(_ totalBytes: UInt64, free: UInt64? = nil, budget: UInt64? = nil, to index: Int) {
        let disk = DiskRoom(
            freeBytes: free ?? totalBytes, totalBytes: totalBytes, floorBytes: 100, leastBytes: 50,
            significantBytes: 20, isBudgetStrict: budget != nil)
        self[index].space = (disk, budget ?? totalBytes / 4)
        for event in usage(of: self[index]) { tell(index, event) }
    }

    /// Runs a task on node 0 whose output tree has `bytes` bytes, and returns the tree.
    @discardableResult
    func leave(_ number: UInt8, bytes: UInt64 = treeBytes, inputs: FileTree? = nil) throws
        -> FileTree
    {
        let tree = FileCluster.tree(number)
        sizes[tree.digest] = bytes
        if let inputs { put(inputs, on: 0) }
        let spec = FileCluster.spec(inputs: inputs, on: 0)
        let id = try launch(spec, as: FileCluster.task(UInt64(number))).id
        tell(0, .container(id, .exited(ExitStatus(code: 0))))
        store(AttemptOutputs(files: tree), of: id, on: 0)
        run(for: .seconds(1))
        return tree
    }

    /// Records that the owner has downloaded some trees of a task.
    func fetch(_ trees: FileTree..., of task: TaskID) {
        _ = reply(
            0, .markResults(ResultMarking(.fetched, of: task, trees: Set(trees.map(\.digest)))))
    }

    func discard(_ tasks: TaskID...) {
        for task in tasks { _ = reply(0, .markResults(ResultMarking(.discarded, of: task))) }
    }

    func fate(of task: TaskID, at index: Int = 0) throws -> ResultFate? {
        try status(task, at: index).keeping.summary.tally.fate
    }
}

extension TableBench {
    /// Submits and closes task `number` at replica 0, with `number` also as the wall time in
    /// milliseconds.
    mutating func end(_ number: UInt64, leaving tree: FileTree?, retention: Duration? = nil) {
        var spec = FileCluster.spec()
        spec.retention = retention
        let (id, wall) = (TableBench.task(number), WallTime(milliseconds: Int64(number)))
        step(0, .submit(spec, id: id, wall: wall, wantedCopies: 1))
        let reason = OutcomeReason("", outputs: AttemptOutputs(files: tree))
        step(0, .close(id, TaskOutcome(kind: .complete, reason: reason), token: nil, wall: wall))
    }
}
