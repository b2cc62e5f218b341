import Model
import Testing

@testable import Content
@testable import Execution
@testable import Scheduling

/// When our own code breaks an invariant, the node stops with a message that names the invariant.
@Suite struct InvariantTests {
    private static let id = ContainerID(
        task: TaskID(Wide128(high: 1, low: 2)), token: FencingToken(generation: 1, index: 5))

    private static func allocation(_ phase: Allocation.Phase) -> Allocation {
        let claim = Claim(id: id, session: .none, spec: TaskSpec(command: ["work"]), count: .first)
        return Allocation(
            claim: claim, claimed: WallTime(milliseconds: 0), pressureReports: 0, phase: phase)
    }

    private func message(of result: ExitTest.Result?) -> String {
        String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    }

    @Test func `a submitter frees only what was counted`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var allowances = LimitAllowances()
            allowances.subtract(.defaultRequest, from: "alice")
        }
        #expect(message(of: result).contains("alice frees resources that were never counted"))
    }

    @Test func `an ended container is no victim`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            _ = Victim(
                InvariantTests.allocation(.ended), overuse: .zero, at: WallTime(milliseconds: 0))
        }
        #expect(message(of: result).contains("has no room to give up"))
    }

    @Test func `a rank other than 0 takes no periodic checkpoints`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var spec = TaskSpec(command: ["work"])
            spec.ranks = RankSpec(count: 2)
            spec.ranks?.part = .init(
                task: InvariantTests.id.task, birth: BirthDot(origin: BootID(1), sequence: 1),
                number: 1)
            var taker = CheckpointTaker(timing: BlobTiming(profile: .local), mutation: nil)
            _ = taker.begin(InvariantTests.id, spec, at: .zero)
        }
        #expect(message(of: result).contains("takes periodic checkpoints"))
    }
}
