import Gossip
import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Messaging
@testable import Reports
@testable import Table

/// The names, versions and copies of data sets.
@Suite struct DataSetTests {
    private let one = FileCluster.tree(1)
    private let two = FileCluster.tree(2)
    /// A wait, in seconds, after which nodes have deleted any unreferenced tree.
    private let graceSeconds = 100

    private func message(_ reply: NodeReply?) -> String? {
        if case .refused(let refusal)? = reply { refusal.message } else { nil }
    }

    private func skip(days: Int, in cluster: FileCluster) {
        for index in cluster.machines.indices {
            cluster[index].clockLead += .seconds(days * 86_400)
            cluster.tell(index, .wallClock(cluster.wallTime(of: index)))
        }
        cluster.pass(graceSeconds)
    }

    @Test(arguments: [nil, NodeMutation.forgetsDataSets])
    func `a set keeps two copies without any task, through restarts and the loss of a node`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try FileCluster(4, mutation: mutation)
        cluster.put(one, as: "set", on: 3)
        cluster.pass(graceSeconds)
        guard mutation == nil else { return #expect(cluster.holders(of: one).isEmpty) }
        #expect(cluster.holders(of: one).count == 2)
        for index in 0..<4 { cluster.stop(index) }
        for index in 0..<3 { try cluster.start(index) }
        cluster.pass(graceSeconds)
        #expect(cluster.holders(of: one).count == 2)
        guard
            case .allHolders(let found)? = cluster.reply(0, .listCopies([one.digest, two.digest]))
        else { return #expect(Bool(false), "no list") }
        #expect(found.map(\.count) == [2, 0])
    }

    @Test func `a replaced version stays for seven days, or as long as an open task names it`()
        throws
    {
        let cluster = try FileCluster(2)
        let three = FileCluster.tree(3)
        cluster.put(one, as: "set")
        cluster.submit(1, FileCluster.spec(data: "set", on: 9))
        cluster.put(two, as: "set")
        cluster.put(three, as: "set")
        skip(days: 6, in: cluster)
        #expect(try cluster.keptData(at: 1).map(\.tree) == [three, two, one])
        #expect([one, two, three].map { cluster.holders(of: $0).count } == [2, 2, 2])
        skip(days: 2, in: cluster)
        #expect(try cluster.keptData(at: 1).map(\.tree) == [three])
        #expect([one, two, three].map { cluster.holders(of: $0).count } == [2, 0, 2])
        let late = cluster.submit(2, FileCluster.spec(data: "set", version: two.digest.short))
        #expect(message(late)?.contains("has no version") == true)
    }

    @Test
    func `a task keeps the version that it was submitted with, and its node need not have it`()
        throws
    {
        let cluster = try FileCluster(4)
        cluster.put(one, as: "set")
        cluster.pass(5)
        let other = try #require((0..<4).first { !cluster.holders(of: one).contains($0) })
        var spec = FileCluster.spec(data: "set", on: 9)
        #expect(cluster.submit(1, spec, at: other)?.copies == 1)
        #expect(!cluster.holders(of: one).contains(other))
        cluster.put(two, as: "set")
        #expect(cluster.submit(1, spec, at: other)?.copies != nil)
        #expect(try cluster.status(FileCluster.task(1), at: 0).spec.dataTrees == [one])
        spec = FileCluster.spec(data: "set", version: one.digest.short, on: other)
        _ = try cluster.launch(spec, as: FileCluster.task(2))
        #expect(cluster.createdSpec(of: FileCluster.task(2))?.dataTrees == [one])
        #expect(cluster.holders(of: one).contains(other))
    }

    @Test func `two puts during a partition both stay, and the earlier one is marked`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.cut(2)
        cluster.put(one, as: "set", on: 2, by: "ben")
        cluster.pass(1)
        cluster.put(two, as: "set", on: 0)
        // The version that loses the conflict is kept for seven days after the partition ends,
        // since users cannot see the conflict earlier.
        skip(days: 9, in: cluster)
        cluster.mend()
        cluster.pass(graceSeconds)
        for index in 0..<3 {
            let kept = try cluster.keptData(at: index)
            #expect(kept.map(\.tree) == [two, one] && kept.map(\.ending) == [nil, .displaced])
        }
        #expect(cluster.holders(of: one).count == 2)
        // The data set's owner cannot remove the conflicting version that ben uploaded.
        cluster.change("set", .remove(version: nil))
        #expect(try cluster.keptData().map(\.tree) == [one])
    }

    @Test func `only the owner or an admin changes a set, and a removal frees its copies`() throws {
        let cluster = try FileCluster(2)
        cluster.put(one, as: "set")
        for reply in [
            cluster.put(two, as: "set", by: "ben"),
            cluster.change("set", .remove(version: nil), by: "ben"),
        ] {
            #expect(message(reply)?.contains("belongs to ana") == true)
        }
        #expect(message(cluster.put(two, as: "set", by: "root")) == nil)
        #expect(try cluster.keptData().map(\.owner) == ["ana", "ana"])
        let current = cluster.change("set", .remove(version: two.digest.short))
        #expect(message(current)?.contains("is the current version") == true)
        cluster.change("set", .remove(version: one.digest.short))
        #expect(try cluster.keptData(at: 1).map(\.tree) == [two])
        cluster.change("set", .remove(version: nil))
        cluster.pass(graceSeconds)
        #expect(cluster.holders(of: one).isEmpty && cluster.holders(of: two).isEmpty)
        #expect(
            message(cluster.submit(1, FileCluster.spec(data: "set")))?.contains("no data set")
                == true)
        #expect(message(cluster.put(one, as: "set", by: "ben")) == nil)
    }

    @Test(arguments: [2, 3, 4])
    func `full nodes drop spare copies, and never one of the last two`(count: Int) throws {
        let cluster = try FileCluster(count)
        cluster.crossesMessages = true
        cluster.sizes[one.digest] = 1_000
        cluster.put(one, as: "set")
        for index in 0..<count {
            cluster.put(one, on: index)
            cluster.giveDisk(4_000, free: 1_050, to: index)
        }
        cluster.pass(graceSeconds)
        #expect(cluster.holders(of: one).count == 2)
    }

    @Test func `a replaced version is kept again when a clock that ran ahead is set right`() throws
    {
        let cluster = try FileCluster(1)
        cluster.put(one, as: "set")
        cluster.put(two, as: "set")
        var data = try cluster.node(0) { $0.content.data }
        let wall = cluster.wallTime(of: 0)
        #expect(data.kept(at: wall + DataVersion.keptTime * 2).count == 1)
        let actions = data.keepHouse(wall: wall, at: cluster.now)
        #expect(actions.contains { if case .dataChanged = $0 { true } else { false } })
        #expect(data.kept(at: wall).count == 2)
    }

    @Test func `a repeated submission takes the version of the first, also if it had another`()
        throws
    {
        let cluster = try FileCluster(1)
        let specs = try [one, two].map { tree in
            cluster.put(tree, as: "set")
            return try cluster.node(0) { $0.dataSets }
                .resolving(FileCluster.spec(data: "set"), known: nil, at: cluster.wallTime(of: 0))
        }
        let again = try cluster.node(0) { $0.dataSets }
            .resolving(specs[1], known: specs[0], at: cluster.wallTime(of: 0))
        #expect(specs[1].dataTrees == [two] && again.dataTrees == [one])
    }

    @Test func `the census names the sets with one copy or none`() throws {
        let cluster = try FileCluster(2)
        cluster.put(one, as: "set")
        for (copies, codes) in ["data_lost", "data_one_copy", ""].enumerated() {
            var census = try cluster.node(0) { $0.resultCensus() }
            #expect(census.trees == [one.digest])
            census.add(one.digest, copies: copies)
            #expect(census.findings.map(\.code.rawValue).joined() == codes)
        }
    }

    @Test func `a set does not count against the default budget`() throws {
        let cluster = try FileCluster(2)
        for index in 0..<2 { cluster.giveDisk(4_000, to: index) }
        cluster.sizes[one.digest] = 1_500
        cluster.put(one, as: "set")
        let log = try cluster.leave(2)
        cluster.fetch(log, of: FileCluster.task(2))
        cluster.pass(graceSeconds)
        #expect(cluster.holders(of: one) == [0, 1] && cluster.holders(of: log).contains(0))
        #expect(
            cluster[1].blobCommands.contains {
                if case .fetchResult(one.digest, _) = $0 { true } else { false }
            })
    }

    @Test func `the room for a set counts caches, and a removed set once it may be evicted`()
        throws
    {
        let cluster = try FileCluster(1)
        func room() throws -> UInt64? {
            let now = cluster.now
            return try cluster.node(0) { $0.content.trees.use(at: now).dataRoomBytes }
        }
        cluster.giveDisk(8_000, free: 2_000, to: 0)
        cluster.sizes[one.digest] = 1_500
        cluster.put(one, as: "set")
        #expect(try room() == 400)
        cluster.change("set", .remove(version: nil))
        #expect(try room() == 400)
        cluster.pass(15)
        #expect(try room() == 1_900)
        var disk = try #require(try cluster.node(0) { $0.content.trees.stored.room.disk })
        for (cacheBytes, roomBytes) in [(1_500, 3_400), (5_000, 4_000)] as [(UInt64, UInt64)] {
            disk.cacheBytes = cacheBytes
            cluster.tell(0, .blobs(.disk(disk)))
            #expect(try room() == roomBytes)
        }
    }

    @Test(arguments: [nil, false, true], [4_000, 8_000] as [UInt64])
    func `a removed set makes room to unpack another, unless an open task names it`(
        isTaskOpen: Bool?, diskBytes: UInt64
    ) throws {
        let cluster = try FileCluster(1)
        cluster.giveDisk(diskBytes, to: 0)
        (cluster.sizes[one.digest], cluster.sizes[two.digest]) = (800, 1_800)
        cluster.put(one, as: "old")
        if isTaskOpen != nil { cluster.submit(1, FileCluster.spec(data: "old", on: 9)) }
        if isTaskOpen == false { _ = cluster.reply(0, .cancel(FileCluster.task(1))) }
        cluster.put(two, as: "new")
        cluster.pass(20)
        cluster.change("old", .remove(version: nil))
        cluster.pass(10)
        #expect(cluster.holders(of: one).isEmpty == (isTaskOpen != true && diskBytes == 4_000))
        #expect(cluster.holders(of: two) == [0])
    }

    @Test(arguments: [1, 2])
    func `the second copy avoids a drained node`(drained: Int) throws {
        let cluster = try FileCluster(3)
        _ = cluster.drainReply(drained, .start())
        cluster.pass(5)
        cluster.put(one, as: "set")
        cluster.pass(graceSeconds)
        #expect(cluster.holders(of: one) == [0, 3 - drained])
    }

    @Test(arguments: [false, true])
    func `a drain waits for a set's copy, unless the peers decline it and no task needs it`(
        isNeeded: Bool
    ) throws {
        let cluster = try FileCluster(2, isReadable: true)
        cluster.giveDisk(1_000, to: 1)
        cluster.sizes[one.digest] = 1_500
        cluster.put(one, as: "set")
        if isNeeded { cluster.submit(1, FileCluster.spec(data: "set", on: 9)) }
        cluster.loses = { $2.contains("kept(") }
        _ = cluster.drain(0)
        cluster.pass(60)
        #expect(cluster.drain(0)?.step == .files)
        cluster.loses = nil
        cluster.pass(60)
        let report = try #require(cluster.drain(0))
        #expect(report.drain?.isComplete == !isNeeded && report.uncopiedCount == 1)
        #expect(cluster.holders(of: one) == [0])
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `catalogs agree in any order of merges, also beyond the limit of versions`(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let rows = (0..<900).map { _ in
            let number = Int.random(in: 0..<400, using: &random)
            let digest = ImageBench.digest([UInt8(number >> 8), UInt8(number & 255)])
            let version = DataVersion(
                name: "set", tree: FileTree(digest: digest, sizeBytes: 1, entryCount: 1),
                samples: [],
                owner: Bool.random(using: &random) ? "ana" : "ben",
                node: NodeID(Wide128(high: 0, low: 1)),
                created: WallTime(milliseconds: Int64(Int.random(in: 0..<50, using: &random))))
            return Bool.random(using: &random)
                ? version
                : version.ending(
                    as: Bool.random(using: &random) ? .removed : .replaced, at: version.created)
        }
        let catalogs = (0..<2).map { _ in
            rows.shuffled(using: &random).reduce(into: DataCatalog()) { _ = $0.join($1) }
        }
        #expect(catalogs[0] == catalogs[1] && catalogs[0].rows.count == DataCatalog.versionsMax)
        var again = catalogs[0]
        #expect(!rows.contains { again.join($0) })
    }
}
