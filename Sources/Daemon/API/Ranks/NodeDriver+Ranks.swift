import Cluster
import Model

extension NodeDriver {
    /// How long to wait for the ranks' results after a task ends; late results show as missing.
    private static let resultWaitMax: Duration = .seconds(10)

    /// An ended task's status, after waiting for its ranks' results to reach this node.
    func results(of id: TaskID) async throws -> TaskStatus? {
        try await watch(atMost: Self.resultWaitMax) { node -> (TaskStatus?, [TaskID]) in
            guard let task = node.task(id) else { return (nil, []) }
            let isWhole =
                task.exit == nil || task.ranks.allSatisfy(\.hasResult)
                || node.hasEnded(id) && task.ranks[0].hasResult
            return (task, isWhole ? [] : [id])
        }
    }

    /// The name of a task or rank in messages; users do not know ranks' IDs.
    func name(of id: TaskID) async throws -> String {
        let part = try await read { $0.spec(of: id)?.ranks?.part }
        return part.map { "rank \($0.number) of task \($0.task)" } ?? "task \(id)"
    }

    /// Prefixes a refusal with the rank's name, if `id` identifies a rank.
    func renaming(_ id: TaskID, in refusal: Refusal) async throws -> Refusal {
        let name = try await name(of: id)
        guard name != "task \(id)" else { return refusal }
        // Say only "not running": a rank's internal state would confuse users.
        if refusal.code == .conflict, try await read({ $0.task(id)?.state }) != .running {
            return Refusal(.conflict, "\(name) is not running")
        }
        return Refusal(refusal.code, "\(name): \(refusal.message)")
    }
}

extension TaskStatus {
    /// The total usage; peak memory is the largest rank's, since `--memory` is per rank.
    var usageOfAllRanks: ResourceUsage? {
        guard var total = usage else { return nil }
        for other in ranks.dropFirst().compactMap(\.usage) {
            total.cpuMicroseconds &+= other.cpuMicroseconds
            total.memoryPeakBytes = max(total.memoryPeakBytes, other.memoryPeakBytes)
            total.readBytes &+= other.readBytes
            total.writtenBytes &+= other.writtenBytes
        }
        return total
    }

    /// Whether the attempt with this token has ended or been superseded.
    func isOver(_ attempt: FencingToken) -> Bool {
        state.isTerminal || token.map { $0 > attempt || $0 == attempt && state == .queued } == true
    }
}

extension RankStatus {
    /// Whether the rank's node has reported its end and outputs.
    fileprivate var hasResult: Bool { attempt?.ended != nil && state != .running }
}
