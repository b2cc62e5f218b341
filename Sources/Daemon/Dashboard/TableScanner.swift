import Cluster
import Dispatch
import Synchronization

/// Scans snapshots of the task table, one at a time and on a thread of its own.
///
/// So the node never waits for a scan, all scans together take at most one core, and only one
/// snapshot is alive.
final class TableScanner: Sendable {
    private let driver: NodeDriver
    private let queue = DispatchQueue(label: "magpie.scans")
    /// The last scan in the queue, and the number of unfinished scans.
    private let line = Mutex<(last: Task<Void, Never>?, count: Int)>((nil, 0))

    /// How many scans wait at most.
    static let waitingMax = 1_024

    init(driver: NodeDriver) {
        self.driver = driver
    }

    /// Waits its turn, runs `take` on the node's thread, and then `scan` on the scan thread.
    func run<Snapshot: Sendable, Value: Sendable>(
        on take: @escaping @Sendable (Node) -> Snapshot,
        _ scan: @escaping @Sendable (Snapshot) throws -> Value
    ) async throws -> Value {
        let task: Task<Value, any Error> = try line.withLock { line in
            guard line.count < TableScanner.waitingMax else {
                throw Refusal(.overloaded, "too many task lists are being made; try again later")
            }
            let task = Task { [previous = line.last] in
                await previous?.value
                let snapshot = try await driver.read(take)
                return try await withCheckedThrowingContinuation { continuation in
                    queue.async { continuation.resume(with: Result { try scan(snapshot) }) }
                }
            }
            line = (Task { _ = await task.result }, line.count + 1)
            return task
        }
        defer { line.withLock { $0.count -= 1 } }
        return try await task.value
    }
}
