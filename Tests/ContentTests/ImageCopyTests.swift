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

/// Tests waiting for a second copy of an imported image, and the messages shown when no node has an
/// image.
@Suite struct ImageCopyTests {
    private func imported(on bench: ImageBench) throws -> (ImageBench.Image, RequestID) {
        let image = bench.image(1, parts: [100, 5])
        _ = bench.importImage(image, as: "app", on: 0)
        return (image, bench.waitForCopy(of: try #require(ImageName("app")), on: 0))
    }

    @Test(arguments: [2, 3, 9])
    func `an import is answered once another node has all of it`(count: Int) throws {
        let bench = ImageBench(count)
        let (image, request) = try imported(on: bench)
        #expect(bench.copies[request] == nil)
        // Stop before background replication begins, so that only the import can have made the
        // second copy.
        bench.run(for: ImageReplica.upkeepDelay / 2)
        #expect(bench.copies[request] == 2)
        #expect((1..<count).contains { bench.has(image, $0) })
    }

    @Test func `a node that is alone does not wait`() throws {
        let bench = ImageBench(1)
        let (_, request) = try imported(on: bench)
        #expect(bench.copies[request] == 1)
    }

    @Test(arguments: [true, false])
    func `the wait ends with one copy when the peer is silent or full`(isSilent: Bool) throws {
        let bench = ImageBench(2)
        if isSilent { bench.mute = [1] } else { bench.stores[1].failure = "no space left" }
        let (_, request) = try imported(on: bench)
        bench.run(for: ImageCopyWaits.stallMax - .seconds(1))
        #expect(bench.copies[request] == nil)
        bench.run(for: .seconds(3))
        #expect(bench.copies[request] == 1)
    }

    @Test func `a peer that has the image but cannot save the name is no copy`() throws {
        let bench = ImageBench(2)
        let image = bench.image(1, parts: [10])
        _ = bench.importImage(image, as: "first", on: 1)
        bench.stores[1].failure = "no space left"
        _ = bench.importImage(image, as: "app", on: 0)
        let request = bench.waitForCopy(of: try #require(ImageName("app")), on: 0)
        bench.run(for: .seconds(20))
        #expect(bench.copies[request] == 1)
    }

    @Test func `progress prolongs the wait, up to its bound`() throws {
        var waits = ImageCopyWaits()
        let entry = ImageEntry(
            digest: ImageBench.digest([1]), sizeBytes: 1, stamp: 1, node: ImageBench.id(0))
        let row = ImageCatalog.Row(name: try #require(ImageName("app")), entry: entry)
        let (id, peer, begin) = (ImageCopyWaits.ID(1), ImageBench.id(1), Instant(nanoseconds: 0))
        waits.add(id, for: RequestID(1), row, at: begin) { _ in }
        var end: Duration?
        for second in 1...1_000 where end == nil {
            let now = begin + .seconds(second)
            waits.answered(id, by: peer, isDone: false, fetchedBytes: UInt64(second), at: now) {
                _ in
            }
            waits.poll([peer], at: now) { if case .copied = $0 { end = .seconds(second) } }
        }
        #expect(end == ImageCopyWaits.timeMax)
    }

    @Test func `a node that comes into reach learns the names at once`() throws {
        let bench = ImageBench(3)
        bench.cut = [2]
        bench.share()
        _ = try imported(on: bench)
        bench.run(for: .seconds(1))
        bench.cut = []
        bench.share()
        bench.run(for: .zero)
        #expect(bench.replicas[2].catalog.count == 1)
    }

    @Test func `background fetches leave a slot for one that a task needs`() throws {
        let bench = ImageBench(2)
        let images = (0...UInt8(FetchQueue.activeMax)).map { bench.image($0, parts: [10]) }
        for (number, image) in images.enumerated() {
            _ = bench.importImage(image, as: "app\(number)", on: 1)
        }
        bench.run(for: .zero)
        bench.mute = [1]
        bench.run(for: .seconds(2))
        let waiting = bench.replicas[0].fetches.waiting.last
        let last = try #require(images.first { .image($0.digest) == waiting }).digest
        bench.mute = []
        bench.need(last, on: 0)
        bench.run(for: .zero)
        #expect(bench.ready[0]?.contains(last) == true)
    }

    @Test func `why names the image that no node has`() throws {
        var rig = try NodeRig()
        let (name, digest) = (try #require(ImageName("app")), ImageBench.digest([1]))
        let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | 6))
        var spec = TaskSpec(command: ["true"])
        spec.rootfs = .image(name, nil)
        _ = rig.ask(.nameImage(name, digest, sizeBytes: 1))
        _ = rig.ask(.submit(spec, id: task, ack: .copies(1)))
        rig.run(for: .seconds(10))
        func why() -> String { rig.node.why(task, at: rig.now).first?.reason ?? "" }
        #expect(why().contains("fetching or unpacking the image app:latest"))
        rig.step(.image(.stock(digest, .incomplete)))
        let missing = "the image app:latest (\(digest.short)) is missing: no reachable node has it"
        #expect(rig.node.task(task)?.state == .queued)
        #expect(why().hasPrefix(missing))
        // A node that has not tried to fetch the image reads the cause from the attempt's record.
        let record = try #require(rig.node.table.record(task))
        #expect(MissingImage.obstacle(to: record, failures: [:])?.hasPrefix(missing) == true)
        rig.run(for: .seconds(10))
        #expect(why().contains(missing))
        rig.step(.image(.stock(digest, .complete)))
        #expect(!why().contains("missing") && rig.creates(of: task).count == 1)
    }
}
