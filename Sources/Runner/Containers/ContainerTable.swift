import Dispatch
import Model
import Synchronization

/// The life and the queue of each container that is not forgotten.
final class ContainerTable: Sendable {
    private let entries = Mutex<[ContainerID: (queue: DispatchQueue, life: ContainerLife)]>([:])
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
        entries.withLock { $0[id].flatMap { $0.life.isPastCreation ? $0.queue : nil } }
    }

    func handle(_ event: ContainerLife.Event, of id: ContainerID) -> ContainerLife.Action? {
        entries.withLock {
            var life = $0[id]?.life ?? .forgotten
            let action = life.handle(event)
            if life.isForgotten { $0[id] = nil } else { $0[id]?.life = life }
            return action
        }
    }

    func life(of id: ContainerID) -> ContainerLife {
        entries.withLock { $0[id]?.life ?? .forgotten }
    }

    var isEmpty: Bool { entries.withLock { $0.isEmpty } }

    /// The containers whose programs run, in order.
    func running() -> [ContainerID] {
        entries.withLock { $0.filter(\.value.life.isRunning).keys.sorted() }
    }
}
