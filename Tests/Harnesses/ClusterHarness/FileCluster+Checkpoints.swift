import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Simulates the runner's side of checkpointing; tests refer to trees by number.
extension FileCluster {
    typealias Attempt = (node: Int, id: ContainerID)

    static let checkpointInterval: Duration = .seconds(2)

    static func checkpointing(on node: Int? = nil) -> TaskSpec {
        var spec = spec(on: node)
        spec.checkpoint = CheckpointSpec(folder: "ckpt", interval: checkpointInterval)
        return spec
    }

    /// The `storeCheckpoint` requests for this attempt, made since its node's daemon last started.
    func checkpointRequests(of attempt: Attempt) -> [CheckpointRequest] {
        self[attempt.node].blobCommands.compactMap {
            if case .storeCheckpoint(attempt.id, let request) = $0 { request } else { nil }
        }
    }

    /// Waits for the attempt's next periodic checkpoint request, and answers it.
    func answerNext(_ attempt: Attempt, _ result: CheckpointResult) throws {
        let count = checkpointRequests(of: attempt).count
        run(for: FileCluster.checkpointInterval * 2) {
            checkpointRequests(of: attempt).count > count
        }
        try #require(checkpointRequests(of: attempt).count == count + 1)
        try answer(attempt, result)
    }

    /// Answers the attempt's latest checkpoint request.
    func answer(_ attempt: Attempt, _ result: CheckpointResult) throws {
        let request = try #require(checkpointRequests(of: attempt).last)
        switch result {
        case .stored(let tree), .storedWithRemark(let tree, _), .setAside(let tree, _):
            put(tree, on: attempt.node)
        case .unchanged, .notStored: break
        }
        tell(attempt.node, .blobs(.checkpointStored(attempt.id, request, result)))
        run(for: .milliseconds(100))
    }

    func save(_ numbers: UInt8..., in attempt: Attempt) throws {
        for number in numbers { try answerNext(attempt, .stored(FileCluster.tree(number))) }
    }

    /// Makes the program exit, answers the final checkpoint request with `result`, and stores empty
    /// outputs.
    func exit(_ attempt: Attempt, code: Int32, _ result: CheckpointResult) throws {
        tell(attempt.node, .container(attempt.id, .exited(ExitStatus(code: code))))
        try answer(attempt, result)
        store(AttemptOutputs(), of: attempt.id, on: attempt.node)
    }

    /// Waits until a later attempt of the same task has started.
    func successor(of attempt: Attempt, within limit: Duration = .seconds(30)) throws -> Attempt {
        func next() -> Attempt? {
            starts.first { $0.id.task == attempt.id.task && $0.id.token > attempt.id.token }
        }
        run(for: limit) { next() != nil }
        run(for: .milliseconds(100))
        return try #require(next())
    }

    /// The checkpoint tree that was restored into an attempt's container, if any.
    func restored(in attempt: Attempt) -> FileTree? {
        for case (attempt.id, .create(let spec, _)) in self[attempt.node].commands {
            return spec.checkpoint?.start?.tree
        }
        return nil
    }

    /// The checkpoint that an attempt started from, as a node shows it.
    func start(of attempt: Attempt, at node: Int? = nil) throws -> CheckpointStart {
        let attempts = try status(attempt.id.task, at: node ?? attempt.node).attempts
        return try #require(attempts.first { $0.token == attempt.id.token }?.start)
    }

    /// Removes a tree from all nodes, as if every copy were found damaged.
    func destroy(_ tree: FileTree) {
        let holders = holders(of: tree)
        for index in holders { self[index].trees.remove(tree.digest) }
        for index in holders { tell(index, .blobs(.lost([tree.digest]))) }
    }
}
