import Gossip
import Lock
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

extension TaskSpec {
    /// An array with indices from 1 to `count`.
    static func array(of count: UInt32, chunk: Int = 1, parallel: Int = 4_096) -> TaskSpec {
        var spec = TaskSpec(command: ["work"])
        spec.array = ArraySpec(indices: MemberIndices(1...count))
        spec.array?.chunkSize = chunk
        spec.array?.parallelMax = parallel
        return spec
    }
}

extension FileCluster {
    /// Sends a drain command for node `target` through node `index`.
    @discardableResult
    func drain(_ target: Int, _ command: DrainCommand = .start(), via index: Int = 0)
        -> DrainReport?
    {
        if case .drain(let report)? = drainReply(target, command, via: index) {
            report
        } else {
            nil
        }
    }

    func drainReply(_ target: Int, _ command: DrainCommand, via index: Int = 0) -> NodeReply? {
        let key = NodeKey(seed: Array(repeating: UInt8(target + 1), count: 32))
        return reply(index, .drain(key.id, command))
    }

    func health(at index: Int = 0) throws -> ClusterHealth {
        try node(index) { $0.health(at: now) }
    }

    @discardableResult
    func limit(
        _ settings: [LimitKind: LimitSetting], of submitter: String? = "alice", at index: Int = 0
    )
        -> NodeReply?
    {
        reply(index, .changeLimits(LimitChange(submitter: submitter, settings)))
    }

    /// Lets time pass, with a pressure report from each machine every two seconds.
    func report(for seconds: Int, full: Set<Int> = [], withoutMemory: Set<Int> = []) {
        for _ in 0..<seconds / 2 {
            for index in machines.indices {
                let pressure = MachinePressure(
                    memoryAvailableBytes: withoutMemory.contains(index) ? 0 : 1 << 30,
                    isDiskFull: full.contains(index))
                tell(index, .pressure(pressure))
                tell(index, .housekeeping)
            }
            run(for: .seconds(2))
        }
    }

    func wait(of task: TaskID, at index: Int) throws -> WaitReason? {
        try node(index) { $0.waits(at: now).wait(of: task) }
    }
}

extension NodeRig {
    /// Why a request was refused; `nil` when it was not.
    func refusal(of request: RequestID) -> Refusal? {
        guard case .refused(let refusal)? = replies[request] else { return nil }
        return refusal
    }
}
