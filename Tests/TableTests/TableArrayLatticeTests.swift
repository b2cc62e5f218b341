import CRDT
import LatticeLaws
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

/// Tests the merging of an array's summary and result pages, and the records derived from an array.
@Suite struct TableArrayLatticeTests {
    private typealias End = (number: Int, end: ChunkEnd)

    private static func end(_ random: inout Splitmix) -> End {
        (Int.random(in: 0..<9, using: &random), ChunkEnd(lowBitsOf: random.next()))
    }

    private static func entry(_ random: inout Splitmix) -> ResultPage.Entry {
        let row = TableDraws.row(&random)
        var outcome = TableBench.outcome(.complete, of: Int(random.next() % 2))
        if random.next() % 3 == 0 { outcome = TableDraws.close(&random).outcome }
        var result = ChunkResult(outcome)
        if random.next() % 4 > 0 {
            result.token = FencingToken(generation: 1, index: random.next() % 2)
            (result.node, result.started, result.ended) = (row.node, row.started, row.ended)
        }
        return ([0, 64, 255][Int(random.next() % 3)], result)
    }

    private func array(_ change: (inout TaskSpec) -> Void = { _ in }) -> TaskRecord {
        var spec = TaskSpec(command: ["run"])
        spec.array = ArraySpec(indices: MemberIndices(1...7))
        change(&spec)
        let submission = TaskRecord.Submission(
            birth: BirthDot(origin: BootID(4), sequence: 1), spec: spec,
            submitted: WallTime(milliseconds: 5))
        let id = TaskID(Wide128(high: 0x0199_1234_5678_7abc, low: 1 << 63))
        return TaskRecord(id: id, submission: Box(submission))
    }

    @Test func `summaries and pages obey the laws, also after a trip over the wire`() {
        let summaries = LatticeLaws<End, ArraySummary>(hasDeltas: true, draw: Self.end) {
            (try? ArraySummary(decoding: ArraySummary($0).encoded)) ?? ArraySummary()
        }
        #expect(summaries.counterexample(seeds: 0..<200)?.law == nil)
        let pages = LatticeLaws<ResultPage.Entry, ResultPage>(hasDeltas: true, draw: Self.entry) {
            var page = ResultPage()
            for (position, result) in $0 { page.join(ResultPage([position: result])) }
            #expect((try? ResultPage(decoding: page.encoded)) == page)
            return page
        }
        #expect(pages.counterexample(seeds: 0..<60)?.law == nil)
    }

    @Test func `a summary says what a plain map says, in the fewest runs`() throws {
        var random = Splitmix(state: 1)
        for _ in 0..<200 {
            var (summary, plain) = (ArraySummary(), [Int: ChunkEnd]())
            for _ in 0..<12 {
                let (number, end) = Self.end(&random)
                summary.insert(number, end)
                plain[number] = max(plain[number] ?? end, end)
            }
            #expect((0..<10).allSatisfy { summary[$0] == plain[$0] })
            #expect(try ArraySummary(decoding: summary.encoded) == summary)
        }
    }

    @Test func `a page keeps whole outcomes, in about 20 bytes each beside their trees`() {
        var results: [Int: ChunkResult] = [:]
        for number in 0..<ResultPage.chunkCount {
            var result = ChunkResult(TableBench.outcome(.complete, of: number))
            result.token = FencingToken(generation: 1, index: UInt64(5_000_000 + 3 * number))
            result.node = TableBench.id(number % 4)
            result.started = WallTime(milliseconds: 1_800_000_000_000 + 40 * Int64(number))
            result.ended = result.started.map { $0 + .seconds(2) }
            result.usage = ResourceUsage(
                cpuMicroseconds: 900_000, memoryPeakBytes: 9 << 20, readBytes: 0, writtenBytes: 0)
            results[number] = result
        }
        #expect(ResultPage(results).sizeBytes <= 256 * (20 + 34))

        var outputs = TableBench.outcome(.failed, of: 1).reason.outputs
        (outputs.files, outputs.failure) = (outputs.log, "the disk is full")
        (outputs.failedMembers, outputs.isLogUnstored) = (MemberBitmap([3, 900]), true)
        let outcome = TaskOutcome(
            kind: .failed, exit: ExitStatus(code: 137, wasOutOfMemory: true),
            reason: OutcomeReason("killed", outputs: outputs))
        #expect(ResultPage([9: ChunkResult(outcome)])[9]?.outcome == outcome)
    }

    @Test func `a record takes only the results that its spec allows, and a summary is bounded`() {
        var delta = TaskDelta(id: array().id, dots: [])
        delta.folded = TaskRecord.Folded(
            summary: ArraySummary((5..<9).map { ($0, .complete) }),
            page: ResultPage([0: ChunkResult(TaskOutcome(kind: .lost))]))
        var (record, plain) = (array(), array { $0.array = nil })
        let before = record.fingerprint
        let grown = [record.join(delta), plain.join(delta)]
        #expect(grown == [true, false] && record.fingerprint != before)
        #expect(record.summary.chunks(.complete) == [5...6] && record.results.isEmpty)

        var full = ArraySummary()
        for run in 0...ArraySummary.runsMax { full.insert(run * 15, .failed) }
        #expect(full.runs.count == ArraySummary.runsMax)
        #expect(full.encoded.count <= ArraySummary.sizeBytesMax)
    }

    @Test func `a chunk's record follows from its array's`() throws {
        let record = array {
            $0.array?.chunkSize = 3
            ($0.timeout, $0.grace) = (.seconds(60), .seconds(5))
        }
        let (first, last) = (
            try #require(record.queuedChunk(0)), try #require(record.queuedChunk(2))
        )
        #expect(record.queuedChunk(3) == nil && record.queuedChunk(-1) == nil)
        // Every release must derive the same task ID and birth dot for a chunk.
        #expect(first.id.description == "01991234-5678-86ef-af76-176e1b4a1639")
        #expect(first.birth == BirthDot(origin: BootID(0xAC22_AB97_0480_F3A1), sequence: 1))
        #expect(first.spec.chunk?.memberTimeout == .seconds(60))
        #expect(first.spec.timeout == .seconds(205) && first.spec.isReadable)
        #expect(last.spec.chunk?.indices == MemberIndices(7...7))
        #expect(last.spec.timeout == .seconds(60) && last.spec.chunk?.memberTimeout == nil)
    }
}
