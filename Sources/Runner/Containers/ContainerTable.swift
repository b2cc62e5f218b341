import Dispatch
import Model
import Synchronization

/// The state machine and command queue of each known container.
final class ContainerTable: Sendable {
    private let entries = Mutex<
        [ContainerID: (queue: DispatchQueue, lifecycle: ContainerStateMachine)]
    >([:])
    /// One queue for all removed containers' logs, since thousands may expire at once.
    private let leftovers = DispatchQueue(label: "magpie.leftovers")

    /// The queue for a container's commands; adds the container if it is new.
    func queue(of id: ContainerID, isLeftover: Bool = false) -> DispatchQueue {
        entries.withLock {
            // Use a serial queue, which gets a thread at once, so that waiting for an image delays
            // no other container. Concurrent queues gain only one thread per second.
            let entry =
                $0[id] ?? (
                    isLeftover ? leftovers : DispatchQueue(label: "magpie.container"), .named
                )
            $0[id] = entry
            return entry.queue
        }
    }

    /// The container's queue; `nil` while the container is being created, since creation may hang
    /// and block the queue.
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
