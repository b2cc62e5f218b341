import Synchronization
import Testing

@testable import Simulate

/// Tests `Crew`, which spreads work over CPU cores.
@Suite(.timeLimit(.minutes(60))) struct CrewTests {
    private struct Enough: Error {}

    @Test func `work that has not started is dropped once the consumer throws`() async {
        let begun = Mutex(0)
        var taken = 0
        await #expect(throws: Enough.self) {
            try await Crew.perform(Array(1...100), jobs: 1) { item in
                begun.withLock { $0 += 1 }
                return item
            } _: { item in
                taken += 1
                if item == 3 { throw Enough() }
            }
        }
        #expect(taken == 3)
        #expect(begun.withLock { $0 } == 3)
    }
}
