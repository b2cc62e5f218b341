import CShims
import Foundation
import Model
import Synchronization

/// Checks some running containers again and again, on a thread that sleeps while there are none.
///
/// The thread is its own and has a raised priority, because a check races with tasks that may use
/// every core.
final class Patrol<Subject: Sendable>: Sendable {
    /// Looks at all subjects; returns how long it is safe not to look again.
    typealias Check = @Sendable ([ContainerID: Subject]) -> Duration

    private let subjects = Mutex<[ContainerID: Subject]>([:])
    private let isStopped = Atomic(false)
    private let wake = DispatchSemaphore(value: 0)

    /// Starts the thread.
    func start(_ name: String, _ check: @escaping Check) {
        let thread = Thread { [self] in
            // As far as the event loop's. A rootless daemon may not, and its tasks are niced instead.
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

    /// All that are checked.
    var all: [ContainerID: Subject] { subjects.withLock { $0 } }

    /// Checks a container from now on; with `atOnce`, the wait that the others allow is cut short.
    func add(_ id: ContainerID, _ subject: Subject, atOnce: Bool = false) {
        let isFirst = subjects.withLock {
            $0.updateValue(subject, forKey: id) == nil && $0.count == 1
        }
        if isFirst || atOnce { wake.signal() }
    }

    /// Checks it no more; returns whether it was checked.
    @discardableResult
    func remove(_ id: ContainerID) -> Bool {
        subjects.withLock { $0.removeValue(forKey: id) != nil }
    }
}

extension Duration {
    /// How long an amount lasts at the fastest rate per second, within the bounds of a patrol's wait.
    static func lasting(_ amount: UInt64, at rate: UInt64, atMost limit: Duration) -> Duration {
        min(max(.seconds(Double(amount) / Double(rate)), .milliseconds(10)), limit)
    }
}
