import Dispatch
import Synchronization
import TestSupport
import Testing

@testable import Runner
@testable import Stores

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct BlockingQueueTests {
    private final class Claim: Sendable {}

    @Test func `a closure's captures are released before its result is returned`() async throws {
        let queue = BlockingQueue(width: 2)
        let countKept = try await awaitUncancelable {
            var countKept = 0
            // Repeat often, since the original bug was a race: the worker thread released the
            // closure, and a captured object outlived about one call in a hundred.
            for _ in 0..<10_000 {
                weak var held: Claim?
                do {
                    let claim = Claim()
                    held = claim
                    await queue.run { withExtendedLifetime(claim) {} }
                }
                if held != nil { countKept += 1 }
            }
            return countKept
        }
        #expect(countKept == 0)
    }

    @Test func `the queue runs every job, and at most its width at a time`() async throws {
        let queue = BlockingQueue(width: 3)
        let (began, gate) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        let counts = Mutex((running: 0, most: 0, done: 0))
        for _ in 0..<20 {
            queue.add {
                counts.withLock { $0 = ($0.running + 1, max($0.most, $0.running + 1), $0.done) }
                began.signal()
                gate.wait()
                counts.withLock { $0 = ($0.running - 1, $0.most, $0.done + 1) }
            }
        }
        try await awaitBlocking {
            for _ in 0..<3 { began.wait() }
            for _ in 0..<20 { gate.signal() }
            queue.waitUntilEmpty()
        }
        #expect(counts.withLock { [$0.most, $0.done] } == [3, 20])
    }
}
