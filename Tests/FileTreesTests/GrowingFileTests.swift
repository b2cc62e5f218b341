import Model
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

/// Tests that syncing a growing file transfers only the appended bytes, and yields an exact copy.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct GrowingFileTests {
    private let scratch: Scratch
    private let blobs = MemoryBlobs()
    private let origins = FileOrigins()
    private let journal = ChangeJournal()

    /// Counts the bytes that are read from a store.
    private final class Meter: BlobSource {
        let blobs: MemoryBlobs
        var sizeBytes = 0

        init(_ blobs: MemoryBlobs) { self.blobs = blobs }

        func blob(_ digest: BlobDigest) throws -> [UInt8] {
            let bytes = try blobs.blob(digest)
            sizeBytes += bytes.count
            return bytes
        }
    }

    init() throws {
        scratch = try Scratch()
        try scratch.shell("mkdir task home")
        try scratch.write(noise(6 << 20, seed: 1), to: "task/log")
        try round("true")
    }

    /// Runs `script` on the task's file and syncs it back; returns the bytes packed and fetched.
    @discardableResult
    private func round(_ script: String) throws -> (packed: UInt64, fetched: Int) {
        try scratch.shell("cd task; \(script); touch -d @1000 log")
        let cache = UploadCache(path: "\(scratch.path)/cache")
        var (options, packed) = (PackOptions(), UInt64(0))
        (options.cache, options.presentBlobs, options.growthSource) = (
            cache, BlobSet(cache.blobs()), blobs
        )
        (options.isUntrusted, options.progress) = (true, { packed = $0.sizeBytes })
        let tree = try TreePacker.pack(
            [PackSource(path: "\(scratch.path)/task")], into: blobs, options: options
        ).tree
        var merge = MergeOptions()
        (merge.records.origins, merge.provenance.lineage.author) = (origins, "task")
        let source = Meter(blobs)
        merge.records.journal = journal
        // A client fetches a round's manifest once.
        _ = MergeRound.begin(
            &merge, try FileListing(tree.digest, from: blobs), into: scratch["home"],
            postpone: { _ in }, isWanted: { _ in true })
        try FileAppender.extend(
            TreeManifest(root: tree.digest, from: source), from: source, in: scratch["home"],
            options: &merge)
        if merge.round?.due.isEmpty == false {
            try TreeUnpacker.merge(tree.digest, from: source, into: scratch["home"], options: merge)
        }
        try scratch.shell("cmp task/log home/log")
        return (packed, source.sizeBytes)
    }

    @Test func `a new line is all that is read and sent, however many came before`() throws {
        let inode = try scratch.shell("stat -c %i home/log")
        let costs = try (0..<150).map { try round("echo line \($0) >>log") }
        // Allow two costlier syncs, in which the packer merges the file's short trailing extents.
        // The first merge also includes the original file's last extent.
        #expect(costs.count { $0.packed > 100 || $0.fetched > 8_000 } <= 2)
        #expect(try scratch.shell("stat -c %i home/log") == inode)
    }

    @Test(arguments: [
        "printf xy | dd of=log conv=notrunc status=none; echo >>log",
        "truncate -s -10 log; seq 10 >>log", "truncate -s 1M log",
        "(echo; cat log) >new; mv new log",
    ])
    func `a file that was rewritten is replaced, and not extended`(script: String) throws {
        try round("echo >>log")
        let inode = try scratch.shell("stat -c %i home/log")
        try round(script)
        #expect(try scratch.shell("stat -c %i home/log") != inode)
    }
}
