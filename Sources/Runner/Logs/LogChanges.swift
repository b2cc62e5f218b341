import Foundation
import Model

/// Lets readers of a log sleep until something was written into it.
final class LogChanges: Sendable {
    /// Change counts per log, so that a change between a read and the wait is not missed.
    private struct State {
        var counts: [ContainerID: UInt64] = [:]
        var waiters: [ContainerID: [UInt64: CheckedContinuation<Void, Never>]] = [:]
        var lastWaiter: UInt64 = 0
    }

    private let lock = NSLock()
    private nonisolated(unsafe) var state = State()

    /// The longest that a reader sleeps, in case inotify misses a change.
    static let sleepMax: Duration = .seconds(2)

    /// How often a container's log has changed so far.
    func count(of id: ContainerID) -> UInt64 { lock.withLock { state.counts[id] ?? 0 } }

    /// Counts a change to a log, and wakes its readers.
    func tell(_ id: ContainerID) {
        release(id) { $0.counts[id, default: 0] &+= 1 }
    }

    /// Forgets a log that will not change again, and wakes its readers.
    func forget(_ id: ContainerID) {
        release(id) { $0.counts[id] = nil }
    }

    private func release(_ id: ContainerID, _ change: (inout State) -> Void) {
        let waiters = lock.withLock {
            change(&state)
            return state.waiters.removeValue(forKey: id) ?? [:]
        }
        for waiter in waiters.values { waiter.resume() }
    }

    func releaseAll() {
        let waiters = lock.withLock {
            defer { state = State() }
            return state.waiters.values.flatMap(\.values)
        }
        for waiter in waiters { waiter.resume() }
    }

    /// Waits until the change count differs from `seen`, or the time is up.
    func wait(for id: ContainerID, since seen: UInt64, atMost limit: Duration) async {
        let number = lock.withLock {
            state.lastWaiter += 1
            return state.lastWaiter
        }
        await withTaskGroup(of: Void.self) { group in
            group.addTask { [self] in
                await withCheckedContinuation { continuation in
                    let waits = lock.withLock {
                        // Do not wait if the log changed, or if the timeout already fired: no
                        // wake-up would follow.
                        guard state.counts[id] ?? 0 == seen, !Task.isCancelled else { return false }
                        state.waiters[id, default: [:]][number] = continuation
                        return true
                    }
                    if !waits { continuation.resume() }
                }
            }
            group.addTask { try? await Task.sleep(for: min(limit, LogChanges.sleepMax)) }
            await group.next()
            group.cancelAll()
            cancel(number, of: id)
            await group.waitForAll()
        }
    }

    private func cancel(_ number: UInt64, of id: ContainerID) {
        let waiter = lock.withLock {
            let waiter = state.waiters[id]?.removeValue(forKey: number)
            if state.waiters[id]?.isEmpty == true { state.waiters[id] = nil }
            return waiter
        }
        waiter?.resume()
    }
}
