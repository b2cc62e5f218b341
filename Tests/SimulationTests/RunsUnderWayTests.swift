import Testing

@testable import Simulate

/// What is reported when a simulation run crashes the process.
@Suite(.timeLimit(.minutes(60))) struct RunsUnderWayTests {
    @Test func `a trap names the run in which it happened, and none that is over`() async {
        let result = await #expect(
            processExitsWith: .failure, observing: [\.standardErrorContent]
        ) {
            RunsUnderWay.tellAtEnd()
            RunsUnderWay.perform("run 6 ends well") {}
            RunsUnderWay.perform("run 7 traps") { preconditionFailure("a bug") }
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("run 7 traps"))
        #expect(!text.contains("run 6"))
    }
}
