import CShims
import Foundation
import Model
import Synchronization

/// Polls a set of running containers, on a thread that sleeps while the set is empty.
///
/// It has a dedicated thread with raised priority, because a check competes with tasks that may use
/// every core.
final class Patrol<Subject: Sendable>: Sendable {
    /// Checks all polled containers; returns how long the next check can safely wait.
    typealias Check = @Sendable ([ContainerID: Subject]) -> Duration

    private let subjects = Mutex<[ContainerID: Subject]>([:])
    private let isStopped = Atomic(false)
    private let wake = DispatchSemaphore(value: 0)

    /// Starts the thread.
    func start(_ name: String, _ check: @escaping Check) {
        let thread = Thread { [self] in
            // Match the event loop's priority. A rootless node can't, and nices its tasks instead.
            _ = magpie_raise_thread_priority(10)
            while !isStopped.load(ordering: .relaxed) {
                let subjects = all
                let delay = subjects.isEmpty ? nil : check(subjects).nanoseconds
                _ = wake.wait(
                    timeout: delay.map { .now() + .nanoseconds(Int($0)) } ?? .distantFuture)
            }
        }
        thread.name = name
        thread.start()
    }

    /// Ends the thread after its present check.
    func stop() {
        isStopped.store(true, ordering: .relaxed)
        wake.signal()
    }

    /// The containers being polled.
    var all: [ContainerID: Subject] { subjects.withLock { $0 } }

    /// Starts polling a container; `atOnce` triggers a check immediately.
    func add(_ id: ContainerID, _ subject: Subject, atOnce: Bool = false) {
        let isFirst = subjects.withLock {
            $0.updateValue(subject, forKey: id) == nil && $0.count == 1
        }
        if isFirst || atOnce { wake.signal() }
    }

    /// Stops polling a container; returns whether it was being polled.
    @discardableResult
    func remove(_ id: ContainerID) -> Bool {
        subjects.withLock { $0.removeValue(forKey: id) != nil }
    }
}

extension Duration {
    /// The time to use up `amount` at `rate` per second, clamped between 10 ms and `limit`.
    static func lasting(_ amount: UInt64, at rate: UInt64, atMost limit: Duration) -> Duration {
        min(max(.seconds(Double(amount) / Double(rate)), .milliseconds(10)), limit)
    }
}
