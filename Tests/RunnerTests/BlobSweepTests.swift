import FileTrees
import Glibc
import Model
import TestSupport
import Testing
import TreeFixtures

@testable import Runner
@testable import Stores

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct BlobSweepTests {
    private let folder: TemporaryFolder
    private let fixture: BlobStoreFixture
    private var store: BlobStore { fixture.store }

    init() async throws {
        folder = try TemporaryFolder()
        fixture = try await BlobStoreFixture(in: folder.path)
    }

    @Test func `a drop frees what no other tree names, unless the tree was stored again`()
        async throws
    {
        let content = try SampleTree.random(100_000)
        let samples = try ["a", "b", "c"].map { try SampleTree([$0: content]) }
        var records: [StoredTree] = []
        for sample in samples { records.append(try await fixture.storeOutputs(sample)) }
        let renewed = try await fixture.storeOutputs(samples[2])
        // Drop one at a time: the first drop builds the blobs' reference counts, and later drops
        // reuse them.
        for record in records {
            store.drop([record])
            await fixture.settle()
        }
        #expect(await fixture.blobs(in: "sha256") == Set(samples[2].blobs.digests))
        #expect(await fixture.usedBytes() == samples[2].diskBytes)

        store.drop([renewed])
        #expect(await fixture.usedBytes() == 0)
        #expect(await fixture.blobs(in: "sha256").isEmpty)
        #expect(try await BlobStoreFixture(in: folder.path).events.first == .inventory([]))
    }

    @Test func `later drops read no other tree's manifest`() async throws {
        let samples = try (1...3).map { _ in try SampleTree() }
        var records: [StoredTree] = []
        for sample in samples { records.append(try await fixture.storeOutputs(sample)) }
        store.drop([records[0]])
        await fixture.settle()
        // Corrupt this manifest, so that any read of it would report the tree as lost.
        try Files.write([0], to: "\(folder.path)/blobs/sha256/\(samples[2].digest.hex)")
        store.drop([records[1]])
        #expect(await fixture.lost().isEmpty)
        #expect(await fixture.blobs(in: "sha256") == Set(samples[2].blobs.digests))
    }

    @Test func `a reader keeps a dropped tree until it ends`() async throws {
        let sample = try SampleTree()
        let record = try await fixture.storeOutputs(sample)
        var reader: TreeReader? = try store.reader(of: sample.digest)
        store.drop([record])
        await fixture.settle()
        #expect(await !store.has(tree: sample.digest))
        #expect(try reader?.blob(sample.dataBlobs[0]) == sample.blobs[sample.dataBlobs[0]])
        reader = nil
        #expect(await fixture.blobs(in: "sha256").isEmpty)
    }

    @Test func `the blobs of a resumed upload go with their tree`() async throws {
        let sample = try SampleTree()
        try await fixture.send(sample)
        store.drop([try await fixture.upload(sample)])
        #expect(await fixture.blobs(in: "sha256").isEmpty)
    }

    @Test func `blobs that were reported as present stay for an hour`() async throws {
        let (stored, staged) = (try SampleTree(), try SampleTree())
        let record = try await fixture.storeOutputs(stored)
        try await fixture.send(staged)
        fixture.advance(by: .seconds(3_000))
        #expect(await store.missing(stored.blobs.digests + staged.dataBlobs).isEmpty)
        store.drop([record])
        // An unused blob is kept for a while after the store reported it as present. It must not
        // count as used space, or the core would drop more trees to make room.
        #expect(await fixture.usedBytes() == 0)

        fixture.advance(by: .seconds(3_000))
        await store.sweep()
        #expect(await fixture.blobs(in: "sha256") == Set(stored.blobs.digests))
        #expect(await fixture.blobs(in: "incoming") == Set(staged.dataBlobs))
        fixture.advance(by: .seconds(601))
        await store.sweep()
        #expect(await fixture.blobs(in: "sha256").isEmpty)
        #expect(await fixture.blobs(in: "incoming").isEmpty)
    }

    @Test func `the interrupted upload of a data set stays for a week, also after a restart`()
        async throws
    {
        let sample = try SampleTree()
        store.uploads.begin("pets")
        // Date the upload's marker by the store's clock.
        let now = timeval(tv_sec: Int(store.clock() / 1_000_000_000), tv_usec: 0)
        try #require(utimes("\(folder.path)/blobs/uploads/pets", [now, now]) == 0)
        try await fixture.send(sample)
        let restarted = try await BlobStoreFixture(in: folder.path)
        restarted.advance(by: .seconds(6 * 86_400))
        await restarted.store.sweep()
        #expect(await restarted.blobs(in: "incoming") == Set(sample.blobs.digests))
        restarted.advance(by: .seconds(2 * 86_400))
        await restarted.store.sweep()
        #expect(await restarted.blobs(in: "incoming").isEmpty)
    }

    @Test func `an abandoned upload is evicted to make room for an active one`() async throws {
        let small = try TemporaryFolder()
        let fixture = try await BlobStoreFixture(in: small.path, budgetBytes: 1 << 20)
        let samples = try (1...3).map { _ in try SampleTree(sizeBytes: 900_000) }
        try await fixture.send(samples[0])
        fixture.advance(by: .seconds(31))
        try await fixture.send(samples[1])
        fixture.advance(by: .seconds(1))
        try await fixture.send(samples[2])
        let kept = Set(samples[1].blobs.digests + samples[2].blobs.digests)
        #expect(await fixture.blobs(in: "incoming") == kept)
        withExtendedLifetime(small) {}
    }

    @Test func `blobs that a crash left without a tree go within an hour`() async throws {
        let (kept, orphaned) = (try SampleTree(), try SampleTree())
        try await fixture.storeOutputs(kept)
        let record = try await fixture.storeOutputs(orphaned)
        await fixture.settle()
        unlink("\(folder.path)/blobs/trees/\(orphaned.digest.hex)-\(record.diskBytes)")
        let restarted = try await BlobStoreFixture(in: folder.path)
        restarted.advance(by: .seconds(3_600))
        await restarted.store.sweep()
        #expect(await restarted.blobs(in: "sha256") == Set(kept.blobs.digests))
    }

    @Test func `trees that share blobs stay whole while others are dropped and swept`() async throws
    {
        let content = try SampleTree.random(20_000)
        let samples = try (1...4).map { try SampleTree(["file-\($0)": content]) }
        let fixture = fixture
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, sample) in samples.enumerated() {
                group.addTask {
                    for _ in 1...15 {
                        let record =
                            index.isMultiple(of: 2)
                            ? try await fixture.upload(sample)
                            : try await fixture.storeOutputs(sample)
                        await fixture.store.sweep()
                        #expect(await fixture.isWhole(sample))
                        fixture.store.drop([record])
                    }
                }
            }
            try await group.waitForAll()
        }
        fixture.advance(by: .seconds(3_601))
        await store.sweep()
        #expect(await fixture.lost().isEmpty)
        #expect(await fixture.blobs(in: "sha256").isEmpty)
    }

    @Test func `images and trees do not remove each other's blobs`() async throws {
        let sample = try SampleTree()
        let images = try ImageStore(directory: "\(folder.path)/images", blobs: store)
        let shared = sample.dataBlobs[0]
        let bytes = try #require(sample.blobs[shared])
        let blob = BlobDescriptor(digest: shared, sizeBytes: UInt64(bytes.count))
        let manifest = ImageManifest.encoded(configuration: blob, layer: blob)
        let image = ImageDigest(of: manifest)
        try await images.receive(manifest: manifest, of: image)
        do {
            let writer = try await images.writer(for: shared, of: image)
            try await writer.append(bytes)
            try await writer.finish()
        }
        store.drop([try await fixture.storeOutputs(sample)])
        await fixture.settle()
        // This is where the released version keeps the blobs of images.
        #expect(Files.read("\(folder.path)/images/blobs/sha256/\(shared.hex)") == bytes)

        try await fixture.storeOutputs(sample)
        #expect(try await images.prune(keeping: [], limitBytes: 0).images == [image])
        #expect(await fixture.isWhole(sample))
    }
}
