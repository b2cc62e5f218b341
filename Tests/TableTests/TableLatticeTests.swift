import CRDT
import LatticeLaws
import Model
import NodeInspection
import TestSupport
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

/// A whole table as a lattice of tasks and collected birth dots, merged through the replicas' real
/// messages.
struct TableLattice: Lattice, Equatable {
    enum Step {
        case delta(TaskDelta)
        /// Some replica has collected the task.
        case collected(TaskID)
    }

    private(set) var replica: TableReplica

    init(_ steps: [Step], mutation: TableMutation? = nil) {
        var configuration = TableConfiguration(retention: .seconds(60))
        configuration.mutation = mutation
        replica = TableReplica(
            node: NodeID(Wide128(high: 0, low: 1)), bootID: BootID(1_001),
            restored: DurableImage(), configuration: configuration, seed: 1, at: .zero)
        for step in steps {
            switch step {
            case .delta(let delta): deliver(.push(ack: 0, reach: .none, TableDeltas([delta])))
            case .collected(let id):
                var births = DotSet()
                births.insert(TableLattice.birth(of: id).dot)
                deliver(.collected(DotPage(set: births), wantsReply: false))
            }
        }
    }

    static func birth(of id: TaskID) -> BirthDot {
        BirthDot(origin: BootID(50), sequence: id.value.low)
    }

    static func draw(_ generator: inout Splitmix) -> Step {
        var delta = TableDraws.delta(&generator)
        if Int.random(in: 0..<6, using: &generator) == 0 { return .collected(delta.id) }
        // Give every submission of a task the same content and the same birth dot.
        delta.births = []
        delta.submission = TaskRecord.Submission(
            birth: birth(of: delta.id), spec: TaskSpec(command: ["run"]),
            submitted: WallTime(milliseconds: 7))
        return .delta(delta)
    }

    mutating func deliver(_ message: TableMessage) {
        step(.received(message.encoded, from: NodeID(Wide128(high: 0, low: 99))))
    }

    mutating func step(_ event: TableEvent) {
        var tickets: [TableTicket] = []
        replica.handle(event, at: .zero) { effect in
            if case .persist(_, let ticket) = effect { tickets.append(ticket) }
        }
        for ticket in tickets { replica.handle(.persisted(ticket), at: .zero) { _ in } }
    }

    @discardableResult
    mutating func join(_ other: TableLattice) -> Bool {
        let before = replica.table.canonicalBytes()
        let records = TableDeltas(other.replica.table.records.map(TaskDelta.init))
        deliver(.records(records, voids: [], isMore: false))
        deliver(.collected(DotPage(set: other.replica.table.collected), wantsReply: false))
        return replica.table.canonicalBytes() != before
    }

    /// Compares by content, and checks that fingerprints and indices agree.
    static func == (left: TableLattice, right: TableLattice) -> Bool {
        for table in [left, right] {
            table.replica.table.tasks.checkInvariants()
            table.replica.table.index.checkInvariants()
        }
        let isEqual = left.replica.table.canonicalBytes() == right.replica.table.canonicalBytes()
        precondition(
            isEqual
                == (left.replica.table.contentFingerprint == right.replica.table.contentFingerprint),
            "the fingerprint says something else")
        return isEqual
    }
}

@Suite struct TableLatticeTests {
    @Test(.slow) func `a table with collected tasks obeys the laws`() {
        let laws = LatticeLaws(
            hasDeltas: true, draw: TableLattice.draw, build: { TableLattice($0) })
        guard let found = laws.counterexample(seeds: 0..<60, stepsMax: 6) else { return }
        Issue.record("the table is not \(found.law), seed \(found.seed): \(found.steps)")
    }

    @Test func `a table that overwrites instead of joining is caught in few steps`() {
        let laws = LatticeLaws(
            hasDeltas: true, draw: TableLattice.draw,
            build: { TableLattice($0, mutation: .replacesByOlder) })
        let found = laws.counterexample(seeds: 0..<60, stepsMax: 6)
        #expect(found != nil)
        #expect(found?.steps.map(\.count).reduce(0, +) ?? 9 <= 3)
    }

    @Test func `the rows of one attempt obey the laws`() {
        let laws = LatticeLaws<AttemptRow, HeldRow>(hasDeltas: true) { generator in
            var row = TableDraws.row(&generator)
            row.token = FencingToken(generation: 1, index: 1)
            row.session = SessionID(1)
            return row
        } build: { rows in
            var first = AttemptRow(
                token: FencingToken(generation: 1, index: 1), session: SessionID(1),
                node: NodeID(Wide128(high: 0, low: 0)), phase: .claimed)
            for row in rows { first.join(row) }
            return HeldRow(first)
        }
        guard let found = laws.counterexample(seeds: 0..<400) else { return }
        Issue.record("a row is not \(found.law), seed \(found.seed): \(found.steps)")
    }

    @Test(.slow, arguments: 0..<30 as Range<UInt64>)
    func `every local change is inflationary`(seed: UInt64) {
        var generator = Splitmix(state: seed)
        var table = TableLattice([])
        for number in 0..<40 as Range<UInt64> {
            let before = table
            let id = TableDraws.tasks.randomElement(using: &generator) ?? TableDraws.tasks[0]
            switch Int.random(in: 0..<5, using: &generator) {
            case 0 where table.replica.table.record(id) == nil:
                table.step(
                    .submit(
                        TaskSpec(command: ["run", "\(number)"]), id: id,
                        wall: WallTime(milliseconds: 1), wantedCopies: 1))
            case 1: table.step(.cancel(id))
            case 2:
                table.step(
                    .close(
                        id, TaskOutcome(kind: .complete), token: nil,
                        wall: WallTime(milliseconds: Int64(number))))
            default: table.step(.writeAttempt(id, TableDraws.row(&generator)))
            }
            var joined = table
            joined.join(before)
            #expect(joined == table, "seed \(seed), step \(number)")
            var fromBelow = before
            fromBelow.join(table)
            #expect(fromBelow == table, "seed \(seed), step \(number)")
        }
    }

    /// A base row, and variants that each change one field, some only from `nil` to zero.
    private static func relatives() throws -> [AttemptRow] {
        let plain = AttemptRow(
            token: FencingToken(generation: 1, index: 1), session: SessionID(1),
            node: NodeID(Wide128(high: 1, low: 1)), phase: .complete)
        let zero = WallTime(milliseconds: 0)
        let some = WallTime(milliseconds: 1_700_000_000_000)
        func usage(_ numbers: [UInt64]) -> ResourceUsage {
            ResourceUsage(
                cpuMicroseconds: numbers[0], memoryPeakBytes: numbers[1], readBytes: numbers[2],
                writtenBytes: numbers[3])
        }
        let changes: [(inout AttemptRow) -> Void] = [
            { $0.phase = .failed }, { $0.token.index = 2 }, { $0.token.generation = 2 },
            { $0.session = SessionID(2) }, { $0.node = NodeID(Wide128(high: 2, low: 1)) },
            { $0.node = NodeID(Wide128(high: 1, low: 2)) },
            { $0.count = AttemptCount(used: 2, failures: 0) },
            { $0.count = AttemptCount(used: 1, failures: 1) },
            { $0.exit = ExitStatus(code: 0) }, { $0.exit = ExitStatus(code: -1) },
            { $0.exit = ExitStatus(code: 0, wasOutOfMemory: true) },
            { $0.claimed = zero }, { $0.started = zero }, { $0.ended = zero },
            { $0.claimed = some }, { $0.started = some }, { $0.ended = some },
            { $0.reason = "killed" }, { $0.reason = "killer" }, { $0.usage = usage([0, 0, 0, 0]) },
            { $0.usage = usage([1, 0, 0, 0]) }, { $0.usage = usage([0, 1, 0, 0]) },
            { $0.usage = usage([0, 0, 1, 0]) }, { $0.usage = usage([0, 0, 0, 1]) },
        ]
        // Decoding is the only way to build a row with a newer version's trailing bytes.
        let tails = try [[9], [9, 0], [0, 9]].map { (tail: [UInt8]) in
            var writer = ByteWriter()
            writer.blob(plain.encoded.dropFirst() + tail)
            return try AttemptRow(decoding: writer.bytes)
        }
        return [plain] + tails
            + changes.map { change in
                var row = plain
                change(&row)
                return row
            }
    }

    @Test func `a row's fingerprint covers every field, and matches for equal rows`() throws {
        let drawn = (0..<2_000 as Range<UInt64>).map { seed in
            var generator = Splitmix(state: seed)
            return TableDraws.row(&generator)
        }
        let relatives = try TableLatticeTests.relatives()
        #expect(Set(relatives).count == relatives.count)
        var prints: [UInt64: AttemptRow] = [:]
        for row in relatives + drawn {
            #expect(try AttemptRow(decoding: row.encoded).print == row.print)
            #expect(prints[row.print] ?? row == row)
            prints[row.print] = row
        }
        #expect(prints.count == Set(relatives + drawn).count)
    }

    /// Nodes with different CPU architectures compare fingerprints, so the value must not depend on
    /// the machine.
    @Test func `a row's fingerprint is the same everywhere`() {
        var row = AttemptRow(
            token: FencingToken(generation: 1, index: 2), session: SessionID(3),
            node: NodeID(Wide128(high: 4, low: 5)), phase: .failed)
        row.exit = ExitStatus(code: 6)
        row.reason = "so it ended"
        #expect(row.print == 2_881_253_441_683_002_360)
    }

    @Test func `a record's fingerprint follows its content, however it came about`() throws {
        var prints: [UInt64: [UInt8]] = [:]
        for seed in 0..<300 as Range<UInt64> {
            var generator = Splitmix(state: seed)
            let steps = (0..<12).map { _ in TableDraws.delta(&generator) }
            let record = RecordLattice(steps).record
            let read = try TaskDelta(decoding: TaskDelta(record).encoded)
            var copy = TaskRecord(
                id: record.id, submission: try #require(read.boxedSubmission))
            _ = copy.join(read)
            #expect(copy.fingerprint == record.fingerprint)
            let content = TaskDelta(record).contentBytes
            #expect(prints[record.fingerprint] ?? content == content)
            prints[record.fingerprint] = content
        }
        #expect(prints.count > 200)
    }

    @Test func `whatever can be read of a row or a patch has one form`() {
        for seed in 0..<400 as Range<UInt64> {
            var generator = Splitmix(state: seed)
            let row = TableDraws.row(&generator)
            let patch = RowPatch(
                from: nil, to: row, sender: NodeID(Wide128(high: 1, low: seed % 4)))
            for bytes in [row.encoded, patch?.encoded ?? []] {
                var torn = bytes
                for _ in 0...(generator.next() % 3) where !torn.isEmpty {
                    let position = Int(generator.next() % UInt64(torn.count))
                    torn[position] ^= 1 << (generator.next() % 8)
                }
                if let read = try? AttemptRow(decoding: torn) { #expect(read.encoded == torn) }
                if let read = try? RowPatch(decoding: torn) { #expect(read.encoded == torn) }
                _ = try? TaskDelta(decoding: torn)
                _ = try? DotPage(decoding: torn)
            }
        }
    }
}
