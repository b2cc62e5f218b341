import Foundation

/// A bounded thread pool for blocking work.
///
/// It creates its own threads on demand. Dispatch's shared threads, which Swift's tasks use too,
/// are as few as the cores: long work on them would hold up everything else.
package final class BlockingQueue: @unchecked Sendable {
    private let width: Int
    /// Guards the variables below; signaled when work is added and when work ends.
    private let condition = NSCondition()
    private var waiting: [@Sendable () -> Void] = []
    private var threadCount = 0
    private var runningCount = 0

    /// How long a thread waits for more work before it ends, in seconds.
    private static let idleSecondsMax = 1.0

    /// Makes a queue with at most `width` threads.
    package init(width: Int) { self.width = width }

    /// Runs `body` as soon as a thread is free.
    package func add(_ body: @escaping @Sendable () -> Void) {
        condition.lock()
        defer { condition.unlock() }
        waiting.append(body)
        condition.broadcast()
        guard threadCount < min(width, runningCount + waiting.count) else { return }
        threadCount += 1
        Thread.detachNewThread { [self] in work() }
    }

    private func work() {
        while let body = take() {
            body()
            condition.lock()
            runningCount -= 1
            condition.broadcast()
            condition.unlock()
        }
    }

    /// The next piece of work; `nil` when the thread is to end.
    private func take() -> (@Sendable () -> Void)? {
        condition.lock()
        defer { condition.unlock() }
        let end = Date(timeIntervalSinceNow: BlockingQueue.idleSecondsMax)
        while waiting.isEmpty, condition.wait(until: end) {}
        guard !waiting.isEmpty else {
            threadCount -= 1
            return nil
        }
        runningCount += 1
        return waiting.removeFirst()
    }

    /// Runs `body` as soon as a thread is free, and returns its result.
    ///
    /// The closure's captures are released before the caller resumes, so their resources are free.
    package func run<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        let work = Work(body)
        return await withCheckedContinuation { continuation in
            add { continuation.resume(returning: work.run()) }
        }
    }

    /// Waits until everything that was added has run.
    package func waitUntilEmpty() {
        condition.lock()
        defer { condition.unlock() }
        while runningCount + waiting.count > 0 { condition.wait() }
    }
}

/// A closure that runs once and then releases its captures.
///
/// A plain closure lives until the thread that ran it drops it, which may be after its result has
/// been used elsewhere.
private final class Work<Value: Sendable>: @unchecked Sendable {
    private var body: (@Sendable () -> Value)?

    init(_ body: @escaping @Sendable () -> Value) { self.body = body }

    func run() -> Value {
        guard let body else { preconditionFailure("work runs once") }
        self.body = nil
        return body()
    }
}
