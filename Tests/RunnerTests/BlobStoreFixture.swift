import FileTrees
import Foundation
import Glibc
import Model
import Synchronization
import Testing
import TreeFixtures

@testable import Runner
@testable import Stores

/// A packed tree of files with random content, in memory.
struct SampleTree {
    let tree: FileTree
    let blobs = MemoryBlobs()
    /// The blobs that hold the files' content.
    private(set) var dataBlobs: [BlobDigest] = []

    var digest: BlobDigest { tree.digest }
    var diskBytes: UInt64 {
        blobs.digests.map { BlobDirectory.diskBytes(for: UInt64(blobs[$0]?.count ?? 0)) }
            .reduce(0, +)
    }

    init(_ files: [String: [UInt8]]) throws {
        let folder = try TemporaryFolder()
        for (name, bytes) in files { try Files.write(bytes, to: "\(folder.path)/\(name)") }
        tree = try TreePacker.pack([PackSource(path: folder.path)], into: blobs).tree
        var found: Set<BlobDigest> = []
        try TreeManifest(root: tree.digest, from: blobs).forEachDataBlob(from: blobs) {
            found.insert($0)
        }
        dataBlobs = found.sorted()
        withExtendedLifetime(folder) {}
    }

    init(sizeBytes: Int = 100_000) throws {
        try self.init(["file": SampleTree.random(sizeBytes)])
    }

    static func random(_ count: Int) throws -> [UInt8] {
        let file = try #require(FileHandle(forReadingAtPath: "/dev/urandom"))
        return Array(try #require(try file.read(upToCount: count)))
    }
}

/// A blob store on a real disk, with a settable clock and a record of the events it has reported.
final class BlobStoreFixture: Sendable {
    private final class State: Sendable {
        let events = Mutex<[BlobStoreEvent]>([])
        let now = Atomic<Int64>(1_800_000_000_000_000_000)
    }

    let store: BlobStore
    let directory: String
    private let state = State()

    init(
        in directory: String, budgetBytes: UInt64? = nil,
        limits: BlobStoreLimits = BlobStoreLimits()
    ) async throws {
        self.directory = directory
        store = BlobStore(
            dataDirectory: directory, imageDirectory: "\(directory)/images",
            budgetBytes: budgetBytes, limits: limits
        ) { [state] in state.now.load(ordering: .relaxed) }
        try await store.observe { [state] event in state.events.withLock { $0.append(event) } }
    }

    func advance(by time: Duration) { state.now.add(time.nanoseconds, ordering: .relaxed) }

    /// Waits for pending background work, including any further work that it triggers.
    func settle() async {
        for _ in 1...2 { await store.sweeper.queue.run {} }
    }

    var events: [BlobStoreEvent] { state.events.withLock { $0 } }

    /// The usage that was reported last, once the background work is done.
    func usedBytes() async -> UInt64? {
        await settle()
        return events.compactMap { if case .usage(let bytes) = $0 { bytes } else { nil } }.last
    }

    /// The trees that were reported as lost, once the background work is done.
    func lost() async -> Set<BlobDigest> {
        await settle()
        var lost: Set<BlobDigest> = []
        for case .lost(let trees) in events { lost.formUnion(trees) }
        return lost
    }

    /// The blobs in one of the store's folders, after the store has finished its background work.
    func blobs(in folder: String) async -> Set<BlobDigest> {
        await settle()
        return Set(BlobDirectory(path: "\(directory)/blobs/\(folder)").all)
    }

    /// Sends what the store lacks, as a client does.
    func send(_ sample: SampleTree) async throws {
        for digest in await store.missing(sample.blobs.digests) {
            try await store.put(try #require(sample.blobs[digest]), as: digest)
        }
    }

    /// Sends and commits a tree; returns the record that the store has reported.
    @discardableResult func upload(_ sample: SampleTree) async throws -> StoredTree {
        try await send(sample)
        try await store.commit(sample.tree)
        return try record(of: sample)
    }

    /// Stores a tree as the runner does.
    @discardableResult func storeOutputs(_ sample: SampleTree) async throws -> StoredTree {
        let (blobs, tree) = (sample.blobs, sample.tree)
        try await store.perform { [store] () throws(BlobError) in
            let writer = store.writer(for: .outputs)
            for digest in blobs.digests { try writer.put(blobs[digest] ?? [], as: digest) }
            try writer.commit(tree)
        }
        return try record(of: sample)
    }

    /// Whether all blobs of a tree can be read.
    func isWhole(_ sample: SampleTree) async -> Bool {
        for digest in sample.blobs.digests {
            let bytes = try? await store.get(digest, of: sample.digest)
            guard bytes == sample.blobs[digest] else { return false }
        }
        return true
    }

    private func record(of sample: SampleTree) throws -> StoredTree {
        let records = events.compactMap { if case .stored(let record) = $0 { record } else { nil } }
        return try #require(records.last { $0.digest == sample.digest })
    }
}

/// The error that an operation on a blob store fails with.
func blobFailure(_ body: () async throws -> Void) async -> BlobError? {
    do {
        try await body()
        return nil
    } catch {
        return error as? BlobError
    }
}
