import Model
import Testing

@testable import ClusterHarness
@testable import Table

/// How long the history keeps a task whose results nobody has fetched.
@Suite struct AwaitedResultTests {
    private let tree = FileCluster.tree(1)

    private func bench(_ change: (inout TableConfiguration) -> Void = { _ in }) -> TableBench {
        var bench = TableBench(seed: 1, count: 2, retention: HistoryLimits.defaultRetention)
        change(&bench.configuration)
        for index in 0..<2 { bench.restart(index) }
        return bench
    }

    private func kept(afterDays days: Double, in bench: inout TableBench) -> [UInt64]? {
        bench.settle(rounds: 5)
        bench.now = bench.now + .seconds(days * 86_400)
        bench.settle(rounds: 15)
        return bench.isConverged ? bench.replicas[0].table.records.map(\.id.value.low) : nil
    }

    private func fetch(_ tree: FileTree, of number: UInt64, in bench: inout TableBench) {
        let marking = ResultMarking(.fetched, of: TableBench.task(number), trees: [tree.digest])
        bench.step(0, .markResults(marking, wall: WallTime(milliseconds: 5_000)))
    }

    @Test func `a result stays for 90 days, and for a week after it was fetched`() {
        var bench = bench()
        for number in 1...3 as ClosedRange<UInt64> { bench.end(number, leaving: tree) }
        bench.end(4, leaving: nil)
        fetch(tree, of: 3, in: &bench)
        // Fetching a different tree does not count as fetching this task's result.
        fetch(FileCluster.tree(2), of: 1, in: &bench)
        #expect(kept(afterDays: 8, in: &bench) == [1, 2])
        #expect(kept(afterDays: 22, in: &bench) == [1, 2])
        fetch(tree, of: 2, in: &bench)
        #expect(kept(afterDays: 1, in: &bench) == [1, 2])
        for index in 0..<2 { bench.restart(index) }
        #expect(kept(afterDays: 5, in: &bench) == [1, 2])
        #expect(kept(afterDays: 2, in: &bench) == [1])
        #expect(bench.replicas[1].table.expiringResults(atMost: 9, at: bench.now).isEmpty)
        #expect(kept(afterDays: 51, in: &bench) == [1])
        #expect(bench.replicas[1].table.expiringResults(atMost: 9, at: bench.now).count == 1)
        #expect(kept(afterDays: 3, in: &bench) == [])
    }

    @Test(arguments: [true, false])
    func `a retention that was asked for holds, fetched or not`(isTasksOwn: Bool) {
        var bench = bench { if !isTasksOwn { $0.history.awaitedRetention = nil } }
        let retention = isTasksOwn ? HistoryLimits.defaultRetention : nil
        for number in 1...2 as ClosedRange<UInt64> {
            bench.end(number, leaving: tree, retention: retention)
        }
        #expect(kept(afterDays: 6, in: &bench) == [1, 2])
        fetch(tree, of: 2, in: &bench)
        #expect(kept(afterDays: 2, in: &bench) == [])
    }

    @Test(arguments: ["count", "lock", "table"])
    func `other people's tasks go first when the history is full`(limit: String) {
        var bench = bench {
            $0.history.countMax = limit == "count" ? 5 : nil
            if limit == "lock" { $0.history.lockSizeBytesMax = 640 }
            if limit == "table" { $0.tasksMax = 100 }
        }
        bench.end(1, leaving: tree)
        for number in 2...99 as ClosedRange<UInt64> { bench.end(number, leaving: nil) }
        let left = kept(afterDays: 0.1, in: &bench)
        #expect(left?.first == 1 && left?.contains(2) == false && left?.last == 99)
    }

    @Test(arguments: [true, false])
    func `unfetched results alone fill neither lock nor table`(isLock: Bool) {
        var bench = bench {
            if isLock { $0.history.lockSizeBytesMax = 2_000 } else { $0.tasksMax = 40 }
        }
        for number in 1...40 as ClosedRange<UInt64> { bench.end(number, leaving: tree) }
        bench.settle(rounds: 5)
        #expect(bench.replicas[0].table.isCrowdedWithResults)
        let left = kept(afterDays: 0.1, in: &bench)
        #expect(left?.contains(4) == false && left?.last == 40)
    }

    @Test func `a join of marks is the same in any order, and no smaller in bytes than its parts`()
        throws
    {
        var random = SeededGenerator(seed: 1)
        func number(below limit: Int) -> Int { Int(random.next() % UInt64(limit)) }
        func draw() -> ResultMarks {
            let place: ResultMarks.Place =
                switch number(below: 3) {
                case 0: .all
                case 1: .init(FileCluster.tree(UInt8(number(below: 40))).digest)
                default:
                    .init(position: number(below: 256), isCheckpoint: random.next() % 2 == 0)
                }
            let time = WallTime(milliseconds: Int64(number(below: 3)))
            let fate = ResultFate.allCases[1 + number(below: 4)]
            let removal = ResultRemoval(
                time: time, node: ImageBench.id(number(below: 3)), cause: .fullDisk)
            return ResultMarks(
                fate, of: [place], at: time, removal: fate == .removed ? removal : nil)
        }
        var (one, other) = (ResultMarks(), ResultMarks())
        for round in 0..<600 {
            if round % 60 == 0 { (one, other) = (ResultMarks(), ResultMarks()) }
            one.join(draw())
            other.join(draw())
            var (joined, reversed) = (one, other)
            joined.join(other)
            reversed.join(one)
            #expect(joined == reversed && joined.encoded.count <= UnknownFields.sizeBytesMax)
            #expect(
                ![one, other].contains { joined.encoded.lexicographicallyPrecedes($0.encoded) })
            #expect(try ResultMarks(decoding: joined.encoded) == joined)
        }
    }

    @Test
    func `a join of kept folders has the bytes that an older node would keep, or larger ones`()
        throws
    {
        var random = SeededGenerator(seed: 2)
        func draw() -> KeptFolders {
            let token = FencingToken(
                generation: UInt32(random.next() % 2), index: random.next() % 300)
            let folder = KeptFolder(
                id: ContainerID(task: FileCluster.task(1), token: token),
                sizeBytes: random.next() % 300, entryCount: 1)
            return KeptFolders([
                .init(folder, [.kept, .removed, .discarded][Int(random.next() % 3)])
            ])
        }
        var (one, other) = (KeptFolders(), KeptFolders())
        for _ in 0..<200 {
            one.join(draw())
            other.join(draw())
            var (joined, reversed) = (one, other)
            joined.join(other)
            reversed.join(one)
            #expect(joined == reversed && joined.encoded.count <= UnknownFields.sizeBytesMax)
            #expect(
                ![one, other].contains { joined.encoded.lexicographicallyPrecedes($0.encoded) })
            #expect(try KeptFolders(decoding: joined.encoded) == joined)
        }
    }
}
