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

/// Helpers for multi-node tasks in which each rank fills its node.
extension FileCluster {
    static func forRanks(_ count: Int, mutation: NodeMutation? = nil) throws -> FileCluster {
        try FileCluster(count, mutation: mutation, isReadable: true) { $1.allowsHostNetwork = true }
    }

    static func ranked(_ count: Int, hasLauncher: Bool = false) -> TaskSpec {
        var spec = spec()
        spec.ranks = RankSpec(count: count, hasLauncher: hasLauncher)
        spec.resources.cpuMillis = 1_000
        return spec
    }

    /// Fills a node with a plain task.
    func block(_ node: Int, with number: UInt64, cpuMillis: UInt32 = 1_000) throws -> Attempt {
        var spec = FileCluster.plain(on: node)
        spec.resources.cpuMillis = cpuMillis
        return try launch(spec, as: FileCluster.task(number))
    }

    /// Lets time pass, sending the nodes housekeeping events as a driver would.
    func pass(_ seconds: Int, until isDone: () -> Bool = { false }) {
        for _ in 0..<seconds where !isDone() {
            run(for: .seconds(1), until: isDone)
            for index in machines.indices { tell(index, .housekeeping) }
        }
        run(for: .milliseconds(50))
    }

    /// Every start of one rank, oldest first.
    func starts(ofRank rank: Int, of number: UInt64) -> [Attempt] {
        let id = RankNames(task: FileCluster.task(number)).id(of: rank)
        return starts.filter { $0.id.task == id }.sorted { $0.id < $1.id }
    }

    /// Waits until all ranks of a task have started for the nth time.
    func ranks(_ count: Int, of number: UInt64, attempt: Int = 1) throws -> [Attempt] {
        pass(40) { (0..<count).allSatisfy { starts(ofRank: $0, of: number).count >= attempt } }
        return try (0..<count).map {
            try #require(starts(ofRank: $0, of: number).dropFirst(attempt - 1).first)
        }
    }

    func end(_ rank: Attempt, code: Int32 = 0, _ outputs: AttemptOutputs = AttemptOutputs()) {
        tell(rank.node, .container(rank.id, .stopped(at: wallTime(of: rank.node))))
        tell(rank.node, .container(rank.id, .exited(ExitStatus(code: code))))
        store(outputs, of: rank.id, on: rank.node)
        run(for: .milliseconds(50))
    }

    /// Waits until rank 0, which has exited, asks to store its outputs, and answers the request.
    func conclude(_ zero: Attempt) {
        pass(40) {
            self[zero.node].blobCommands.contains {
                if case .storeOutputs(zero.id, _) = $0 { true } else { false }
            }
        }
        store(AttemptOutputs(), of: zero.id, on: zero.node)
        run(for: .milliseconds(50))
    }

    func wasStopped(_ rank: Attempt) -> Bool { self[rank.node].wasTold(rank.id, .stop(nil)) }
}
