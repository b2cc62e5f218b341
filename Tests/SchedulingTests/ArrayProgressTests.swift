import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Checks an array's incremental progress against a naive chunk-by-chunk model.
@Suite struct ArrayProgressTests {
    @Test(arguments: 0..<16 as Range<UInt64>)
    func `gate, end, counts and members follow the rules in any order of closes`(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var spec = ArraySpec(indices: MemberIndices(10...200, step: 3))
        spec.chunkSize = Int.random(in: 1...5, using: &random)
        spec.parallelMax = Int.random(in: 1...6, using: &random)
        var progress = ArrayProgress(spec)
        var kinds = [TaskOutcome.Kind?](repeating: nil, count: spec.chunkCount)
        var states = [TaskState](repeating: .queued, count: spec.indices.count)
        for number in kinds.indices.shuffled(using: &random) {
            let positions = states.indices.filter { $0 / spec.chunkSize == number }
            if Bool.random(using: &random) {
                progress.setOpenRow(number, to: .running)
                states[positions[0]] = .running
                #expect(agrees(progress, kinds, states))
            }
            let kind = TaskOutcome.Kind.allCases.randomElement(using: &random) ?? .complete
            var outputs = AttemptOutputs()
            if kind == .failed { outputs.failedMembers = MemberBitmap([positions.count - 1]) }
            // The array's summary may report the chunk's end before the chunk's own row arrives.
            if Bool.random(using: &random) {
                progress.close(number..<number + 1, as: ChunkEnd(kind))
            }
            progress.read(
                TaskOutcome(kind: kind, reason: OutcomeReason("", outputs: outputs)), of: number)
            kinds[number] = kind
            for position in positions {
                states[position] = kind == .lost ? .lost : kind == .canceled ? .canceled : .complete
            }
            if kind == .failed, let last = positions.last { states[last] = .failed }
            #expect(agrees(progress, kinds, states))
        }
    }

    private func agrees(
        _ progress: ArrayProgress, _ kinds: [TaskOutcome.Kind?], _ states: [TaskState]
    ) -> Bool {
        let spec = progress.spec
        let mayStart = kinds.indices.filter { number in
            kinds[..<number].count { $0 == nil || $0 == .canceled } < spec.parallelMax
        }
        let counts = progress.counts(rest: .queued)
        let areMembersRight = TaskState.allCases.allSatisfy { state in
            let expected = zip(spec.indices, states).filter { $1 == state }.map(\.0)
            return Array(progress.members(in: [state], rest: .queued)) == expected
                && counts[state] == expected.count
        }
        let open = mayStart.filter { kinds[$0] == nil }
        return areMembersRight && open == (0..<progress.gateEnd).filter { kinds[$0] == nil }
            && progress.hasEnded == open.isEmpty && progress.unreadable.isEmpty
            && progress.certainFailureCount == states.count { $0 == .failed || $0 == .lost }
    }
}
