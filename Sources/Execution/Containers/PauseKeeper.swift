import Messaging
import Model
import Table

/// Freezes containers when the lease ends, and thaws them when the lock allows it.
struct PauseKeeper: Sendable {
    /// When each paused container was frozen.
    private(set) var frozen: [ContainerID: Instant] = [:]
    private let mutation: NodeMutation?

    init(mutation: NodeMutation?) { self.mutation = mutation }

    /// When the lease ends, kills or pauses containers without waiting for the guard's deadline.
    func leaseEnded(for allocations: [Allocation]) -> [Action] {
        allocations.filter(\.isLeaseBound).map { .supervisor(.forfeit($0.id)) }
            + allocations.filter { $0.pauses && ($0.phase == .starting || $0.phase == .running) }
            .map { .container($0.id, .pause) }
    }

    /// Handles the runner's report of a freeze or thaw.
    mutating func learn(
        _ news: PauseNews, _ allocation: inout Allocation, _ context: ExecutionContext
    ) -> [Action] {
        let (id, wasPaused) = (allocation.id, allocation.pause.since != nil)
        allocation.pause.learn(news, at: context.wallTime)
        frozen[id] = allocation.pause.since
        if allocation.endCause == .forfeited { return [.unleasedContainerEnded] }
        switch news {
        case .frozen:
            let text = "it is paused until this node has a lease again"
            return (wasPaused ? [] : [.warning(about: id.task, text)]) + [.resumeIfHeld(id)]
        case .resumed: return [.common(.notice(.info, "task \(id.task) goes on", task: id.task))]
        case .refused: return []
        }
    }

    /// Thaws a container, or kills it if its claim is stale, as after a forced quorum.
    func thaw(_ allocation: inout Allocation, _ table: TaskTable) -> [Action] {
        let (id, isUnchecked) = (allocation.id, mutation.isOn(.resumesUnclaimed))
        guard allocation.pause.isFrozen, allocation.endCause != .forfeited || isUnchecked else {
            return []
        }
        if let row = table.record(id.task)?.latestAttempt, !isUnchecked,
            row.token > id.token || row.token == id.token && row.phase.isTerminal
        {
            return [.supervisor(.end(id, because: .forfeited)), .replaceSession]
        }
        allocation.pause.resume()
        return [.container(id, .resume)]
    }

    /// Kills a container whose grace period has ended, or waits longer if it was paused during that
    /// period.
    func graceEnded(_ allocation: Allocation, _ context: ExecutionContext) -> [Action] {
        guard allocation.isOwedGrace(at: context.wallTime), !context.isPoweringOff else {
            return [.container(allocation.id, .kill)]
        }
        return [.timer(.supervisor(.graceEnded(allocation.id)), due: context.now + .seconds(1))]
    }

    /// A container has ended.
    mutating func forget(_ id: ContainerID) { frozen[id] = nil }

    /// Whether a container is frozen, with no thaw in progress.
    func isFrozen(_ allocation: Allocation) -> Bool {
        allocation.pause.isFrozen
            || allocation.pause.since != nil && mutation.isOn(.trustsThawingContainers)
    }
}
