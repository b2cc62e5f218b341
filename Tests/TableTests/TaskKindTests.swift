import Model
import Testing

@testable import Table

/// Tests the properties of `TaskKind` for each kind of task record.
@Suite struct TaskKindTests {
    private static let owner = TaskID(Wide128(high: 1, low: 2))

    /// The names of the properties that are true for a spec's kind.
    private func answers(_ change: (inout TaskSpec) -> Void) -> String {
        var spec = TaskSpec(command: ["work"])
        change(&spec)
        let kind = spec.kind
        return [
            ("owned", kind.owner == Self.owner), ("state", kind.hasState), ("runs", kind.runs),
            ("queued", kind.isQueued), ("alone", kind.startsAlone), ("folded", kind.isFolded),
            ("itself", kind.standsForItself),
        ].filter(\.1).map(\.0).joined(separator: " ")
    }

    @Test func `a run is a plain task, and its ranks count`() {
        let plain = "state runs queued alone itself"
        #expect(answers { _ in } == plain)
        #expect(answers { $0.scheduleRole = .manualRun(schedule: Self.owner) } == plain)
        let run = answers {
            ($0.scheduleRole, $0.ranks) = (.manualRun(schedule: Self.owner), RankSpec(count: 2))
        }
        #expect(run == "state runs queued itself")
    }

    @Test func `an array waits in the queue, and its chunks run`() {
        let members = MemberIndices(1...2)
        let chunk = ChunkSpec(array: Self.owner, number: 0, indices: members)
        #expect(answers { $0.array = ArraySpec(indices: members) } == "state queued alone itself")
        #expect(
            answers { $0.arrayRole = .chunk(chunk) }
                == "owned state runs queued alone folded itself")
        #expect(
            answers { $0.arrayRole = .results(array: Self.owner, page: 0) }
                == "owned alone folded itself")
    }

    @Test func `rank 0 stands for the others`() {
        var ranks = RankSpec(count: 2)
        ranks.part = .init(
            task: Self.owner, birth: BirthDot(origin: BootID(1), sequence: 1), number: 1)
        #expect(answers { $0.ranks = ranks } == "owned state runs")
    }
}
