import Dispatch
import Model
import Synchronization

/// The life and the queue of each container that is not forgotten.
final class ContainerTable: Sendable {
    private let entries = Mutex<
        [ContainerID: (queue: DispatchQueue, lifecycle: ContainerStateMachine)]
    >([:])
    /// For the logs of containers that are gone: thousands of tasks may expire at once.
    private let leftovers = DispatchQueue(label: "magpie.leftovers")

    /// The queue on which a container's commands are performed; enters the container if it is new.
    func queue(of id: ContainerID, isLeftover: Bool = false) -> DispatchQueue {
        entries.withLock {
            // Not on a concurrent queue, which adds one thread a second: a serial queue gets its own
            // at once, so a container that waits for its image holds up no other.
            let entry =
                $0[id] ?? (
                    isLeftover ? leftovers : DispatchQueue(label: "magpie.container"), .named
                )
            $0[id] = entry
            return entry.queue
        }
    }

    /// That queue, unless a creation may hang on it.
    func queuePastCreation(of id: ContainerID) -> DispatchQueue? {
        entries.withLock { $0[id].flatMap { $0.lifecycle.isPastCreation ? $0.queue : nil } }
    }

    func handle(_ event: ContainerStateMachine.Event, of id: ContainerID) -> ContainerStateMachine
        .Action?
    {
        entries.withLock {
            var lifecycle = $0[id]?.lifecycle ?? .forgotten
            let action = lifecycle.handle(event)
            if lifecycle.isForgotten { $0[id] = nil } else { $0[id]?.lifecycle = lifecycle }
            return action
        }
    }

    func lifecycle(of id: ContainerID) -> ContainerStateMachine {
        entries.withLock { $0[id]?.lifecycle ?? .forgotten }
    }

    var isEmpty: Bool { entries.withLock { $0.isEmpty } }

    /// The containers whose programs run, in order.
    func running() -> [ContainerID] {
        entries.withLock { $0.filter(\.value.lifecycle.isRunning).keys.sorted() }
    }
}
