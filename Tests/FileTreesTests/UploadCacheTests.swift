import Model
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct UploadCacheTests {
    private let scratch: Scratch
    private let store = TestStore()
    private let cache: UploadCache

    init() throws {
        scratch = try Scratch()
        cache = UploadCache(path: scratch["cache"])
        try scratch.shell("mkdir in")
    }

    /// Uploads the folder `in`, checks that its tree unpacks to the same files, and returns how
    /// many bytes were sent and read.
    private func upload() throws -> (sent: Int, read: UInt64) {
        scratch.settle()
        let result = try store.upload(scratch["in"], cache: cache)
        try scratch.shell("rm -rf out; mkdir out")
        try TreeUnpacker.unpack(result.tree.digest, from: store, into: scratch["out"])
        let isFaithful = try scratch.inventory("out") == scratch.inventory("in")
        #expect(isFaithful)
        return (store.takeCounts().newBytes, result.tree.sizeBytes - result.reusedSizeBytes)
    }

    private func writeFiles(_ count: Int) throws {
        for number in 0..<count {
            try scratch.write(noise(5_000, seed: UInt64(number + 1)), to: "in/\(number).c")
        }
    }

    @Test func `one edit in a project of 3 MB sends under one percent`() throws {
        try writeFiles(600)
        #expect(try upload().sent > 3_000_000)
        #expect(try upload() == (0, 0))
        try scratch.shell("cp -p in/77.c old; printf edit 1<> in/77.c; touch -r old in/77.c")
        let edited = try upload()
        #expect(edited.read == 5_000 && edited.sent < 30_000)
        #expect(try upload() == (0, 0))
    }

    @Test func `an insertion into a large file sends the pieces around it`() throws {
        var bytes = noise(16 << 20, seed: 7)
        try scratch.write(bytes, to: "in/large")
        _ = try upload()
        bytes.insert(contentsOf: noise(1_000, seed: 8), at: 3 << 20)
        try scratch.write(bytes, to: "in/large")
        #expect(try upload().sent < 3 << 20)
    }

    @Test(arguments: [
        "rm cache", "truncate -s 300 cache", "rm cache; mkdir cache",
        "printf '\\1\\1' | dd of=cache bs=1 seek=$(($(wc -c < cache) - 3)) conv=notrunc status=none",
        "rm in/?.c in/[1-3]?.c",
    ])
    func `files are read again if the cache is damaged or their pack is sparse`(
        change: String
    ) throws {
        try writeFiles(45)
        _ = try upload()
        try scratch.shell(change)
        let reads = try [upload().read, upload().read]
        #expect(change.hasPrefix("rm in") ? reads == [0, 25_000] : reads[0] == 225_000)
        #expect(try scratch.shell("ls") == "cache\nin\nout\n")
    }

    @Test func `files are read again if the node lacks their blobs`() throws {
        try writeFiles(3)
        _ = try upload()
        for blob in cache.blobs() { store.blobs[blob] = nil }
        #expect(try upload().read == 15_000)
    }

    @Test func `a timestamp has passed only after its tick, which may be two seconds`() {
        let ahead = FileClock.now + 60_000_000_001
        #expect(!FileClock.hasPassed(ahead) && FileClock.hasPassed(ahead - 120_000_000_000))
        #expect(!FileClock.hasPassed(FileClock.now / 1_000_000_000 * 1_000_000_000))
    }

    @Test func `downloaded files are not sent back`() throws {
        try writeFiles(3)
        _ = try upload()
        try scratch.shell("mkdir task; seq 900 | tee task/{1.c,1.o,z}; touch -d @9 task/*")
        var options = MergeOptions()
        options.records.cache = cache
        options.records.origins = FileOrigins(upload: cache)
        options.provenance.lineage.submittedNanoseconds = scratch.settle()
        let outputs = try store.pack(scratch["task"]).tree.digest
        let result = try TreeUnpacker.merge(
            outputs, from: store, into: scratch["in"], options: options)
        #expect(result.writtenCount == 3 && result.conflictCount == 0)
        #expect(try upload().read == 0)

        // Set the cutoff so that no file looks edited by its timestamp. The merge must still detect
        // the edit through the upload cache.
        try scratch.shell("echo mine > in/1.c")
        options.provenance.lineage.submittedNanoseconds = .max
        try TreeUnpacker.merge(outputs, from: store, into: scratch["in"], options: options)
        #expect(try scratch.shell("cat in/1.c; cmp in/1.c.task task/1.c") == "mine\n")
    }
}
