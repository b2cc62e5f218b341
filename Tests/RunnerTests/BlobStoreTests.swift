import FileTrees
import Glibc
import Model
import TestSupport
import Testing
import TreeFixtures

@testable import Runner
@testable import Stores

/// What a blob store accepts, what it keeps across a restart, and how it handles corruption.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct BlobStoreTests {
    private let folder: TemporaryFolder

    init() throws { folder = try TemporaryFolder() }

    @Test func `a committed tree is reported, and is there after a restart`() async throws {
        let sample = try SampleTree()
        let first = try await BlobStoreFixture(in: folder.path)
        #expect(try await first.upload(sample).diskBytes == sample.diskBytes)
        #expect(first.events.first == .inventory([]))
        #expect(await first.usedBytes() == sample.diskBytes)

        let second = try await BlobStoreFixture(in: folder.path)
        let record = StoredTree(digest: sample.digest, diskBytes: sample.diskBytes, serial: 0)
        #expect(second.events.first == .inventory([record]))
        #expect(await second.usedBytes() == sample.diskBytes)
        #expect(await second.isWhole(sample))
    }

    @Test func `wrong blobs and trees are refused, and nothing is recorded`() async throws {
        let sample = try SampleTree()
        let fixture = try await BlobStoreFixture(in: folder.path)
        let store = fixture.store
        let largest = [UInt8](repeating: 7, count: TreeLimits.blobSizeBytesMax)
        let notATree = FileTree(digest: BlobDigest(of: largest), sizeBytes: 0, entryCount: 0)
        try await store.put(largest, as: notATree.digest)
        var failures = [
            await blobFailure { try await store.put([1], as: sample.digest) },
            await blobFailure { try await store.put(largest + [7], as: sample.digest) },
            await blobFailure { try await store.commit(notATree) },
            await blobFailure { try await store.commit(sample.tree) },
        ]
        for digest in sample.blobs.digests where digest != sample.dataBlobs[0] {
            try await store.put(try #require(sample.blobs[digest]), as: digest)
        }
        failures.append(await blobFailure { try await store.commit(sample.tree) })
        try await fixture.send(sample)
        var (larger, longer) = (sample.tree, sample.tree)
        larger.sizeBytes += 1
        longer.entryCount += 1
        failures.append(await blobFailure { try await store.commit(larger) })
        failures.append(await blobFailure { try await store.commit(longer) })
        failures.append(
            await blobFailure { _ = try await store.get(sample.digest, of: sample.digest) })
        let expected: [BlobError.Code?] = [
            .corrupt, .tooLarge, .malformed, .incomplete, .incomplete, .malformed, .malformed,
            .notFound,
        ]
        #expect(failures.map { $0?.code } == expected)
        #expect(await fixture.blobs(in: "sha256").isEmpty)
    }

    @Test func `an upload resumes after a restart, without the blobs that a power cut spoiled`()
        async throws
    {
        let sample = try SampleTree()
        try await BlobStoreFixture(in: folder.path).send(sample)
        let spoiled = sample.dataBlobs[0]
        let zeros = [UInt8](repeating: 0, count: try #require(sample.blobs[spoiled]).count)
        try Files.write(zeros, to: "\(folder.path)/blobs/incoming/\(spoiled.hex)")
        try Files.write([1], to: "\(folder.path)/blobs/incoming/part-1")

        let fixture = try await BlobStoreFixture(in: folder.path)
        #expect(
            await blobFailure { try await fixture.store.commit(sample.tree) }?.code == .incomplete)
        #expect(await fixture.store.missing(sample.blobs.digests) == [spoiled])
        try await fixture.upload(sample)
        #expect(await fixture.isWhole(sample))
        #expect(Files.names(in: "\(folder.path)/blobs/incoming").isEmpty)
    }

    @Test(arguments: [true, false])
    func `trees with a corrupt or deleted blob are lost until it is uploaded again`(
        isDeleted: Bool
    ) async throws {
        let content = try SampleTree.random(100_000)
        let (one, sharing) = (try SampleTree(["a": content]), try SampleTree(["b": content]))
        let other = try SampleTree()
        let fixture = try await BlobStoreFixture(in: folder.path)
        for sample in [one, sharing, other] { try await fixture.storeOutputs(sample) }
        // Requesting a blob that is not part of the given tree must not mark that tree as lost.
        _ = try? await fixture.store.get(BlobDigest(of: [1]), of: other.digest)

        let path = "\(folder.path)/blobs/sha256/\(one.dataBlobs[0].hex)"
        if isDeleted { unlink(path) } else { try Files.write([0], to: path) }
        #expect(await !fixture.isWhole(one))
        #expect(await fixture.lost() == [one.digest, sharing.digest])
        let all = Set([one, sharing, other].flatMap(\.blobs.digests))
        #expect(await fixture.blobs(in: "sha256") == all.subtracting([one.dataBlobs[0]]))

        let restarted = try await BlobStoreFixture(in: folder.path)
        var damaged: [BlobDigest: StoredTree] = [:]
        for case .damaged(let tree) in restarted.events { damaged[tree.digest] = tree }
        #expect(Set(damaged.keys) == [one.digest, sharing.digest])
        try await restarted.upload(one)
        // These damage reports predate the re-upload of tree `one`, so dropping the reported trees
        // must not remove the repaired one.
        restarted.store.drop(Array(damaged.values))
        #expect(await restarted.isWhole(one))
        #expect(
            await restarted.blobs(in: "sha256") == Set(one.blobs.digests + other.blobs.digests))
    }

    @Test func `a new result does not reuse a corrupt blob`() async throws {
        let content = try SampleTree.random(100_000)
        let (old, new) = (try SampleTree(["a": content]), try SampleTree(["b": content]))
        let fixture = try await BlobStoreFixture(in: folder.path)
        try await fixture.storeOutputs(old)
        try Files.write([0], to: "\(folder.path)/blobs/sha256/\(old.dataBlobs[0].hex)")
        try await fixture.storeOutputs(new)
        #expect(await fixture.isWhole(new))
    }

    @Test func `the budget refuses transfers that cannot fit, and never outputs`() async throws {
        let fixture = try await BlobStoreFixture(in: folder.path, budgetBytes: 1 << 20)
        let tooLarge = try SampleTree(sizeBytes: 1_200_000)
        let alone = await blobFailure { try await fixture.upload(tooLarge) }
        #expect(alone?.code == .noSpace && alone?.description.contains("--files-max") == true)

        // The store accepts trees even beyond its budget; the core enforces the budget afterwards.
        let samples = try (1...3).map { _ in try SampleTree(sizeBytes: 900_000) }
        let first = try await fixture.upload(samples[0])
        try await fixture.upload(samples[1])
        #expect(await blobFailure { try await fixture.upload(samples[2]) }?.code == .noSpace)
        #expect(await fixture.blobs(in: "incoming").isEmpty)
        fixture.store.drop([first])
        try await fixture.upload(samples[2])
        try await fixture.storeOutputs(tooLarge)
        #expect(await fixture.isWhole(tooLarge))
    }

    @Test(.needsRoot)
    func `transfers leave the disk's reserve, and outputs that fill the disk leave nothing`()
        async throws
    {
        try await RunnerBench.onDisk(with: "size=4m") { disk in
            var limits = BlobStoreLimits()
            limits.reserveBytes = 2 << 20
            #expect(try await BlobStoreFixture(in: disk).store.budgetBytes == 1 << 20)
            let fixture = try await BlobStoreFixture(in: disk, budgetBytes: 1 << 30, limits: limits)
            let large = try SampleTree(sizeBytes: 2_500_000)
            let refusal = await blobFailure { try await fixture.upload(large) }
            #expect(refusal?.code == .noSpace && refusal?.description.contains(disk) == true)
            let huge = try SampleTree(sizeBytes: 5_000_000)
            #expect(await blobFailure { try await fixture.storeOutputs(huge) }?.code == .noSpace)
            await fixture.settle()
            #expect(Files.names(in: "\(disk)/blobs/incoming").isEmpty)

            try await fixture.upload(try SampleTree())
            try await fixture.storeOutputs(large)
            #expect(await fixture.isWhole(large))
        }
    }
}
