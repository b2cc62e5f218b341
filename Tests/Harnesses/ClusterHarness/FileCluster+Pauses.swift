import Model
import Testing

@testable import Cluster

/// Test helpers for network outages, and for tasks that pause during them.
extension FileCluster {
    static func pausing(on node: Int? = nil, patience: Duration? = nil) -> TaskSpec {
        var spec = spec(on: node)
        (spec.onPartition, spec.patience) = (.pause, patience)
        return spec
    }

    /// Drops all packets to and from these nodes, and no others.
    func cut(_ nodes: Int...) {
        loses = { sender, receiver, _ in nodes.contains(sender) || nodes.contains(receiver) }
    }

    func mend() { loses = nil }

    /// Starts a task, and lets it work for some seconds.
    func work(_ spec: TaskSpec, as number: UInt64 = 1, for seconds: Int) throws -> Attempt {
        let attempt = try launch(spec, as: FileCluster.task(number))
        pass(seconds)
        return attempt
    }

    func isFrozen(_ attempt: Attempt) -> Bool { self[attempt.node].frozen[attempt.id] != nil }

    func wasKilled(_ attempt: Attempt) -> Bool { self[attempt.node].wasTold(attempt.id, .kill) }

    func hasMoved(_ attempt: Attempt) -> Bool {
        starts.contains { $0.id.task == attempt.id.task && $0.id != attempt.id }
    }

    /// Waits for a paused attempt to resume; returns true if it did and no other attempt was
    /// started.
    func goesOn(_ attempt: Attempt) -> Bool {
        guard isFrozen(attempt) else { return false }
        pass(60) { !isFrozen(attempt) }
        pass(3)
        return !isFrozen(attempt) && !wasKilled(attempt) && !hasMoved(attempt)
    }

    /// Lets time pass until the task starts elsewhere; returns how long that took.
    func timeToMove(_ attempt: Attempt, atMost seconds: Int) -> Duration? {
        let start = now
        pass(seconds) { hasMoved(attempt) }
        return hasMoved(attempt) ? now - start : nil
    }

    /// A node other than the attempt's.
    func neighbour(of attempt: Attempt) -> Int { (attempt.node + 1) % machines.count }
}
