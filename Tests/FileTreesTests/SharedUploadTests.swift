import Model
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

/// Tests uploads of data sets, including their higher size limits.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct SharedUploadTests {
    private let scratch: Scratch
    private let store = TestStore()
    private let cache: UploadCache
    private var sources: [PackSource] { [PackSource(path: scratch["in"])] }

    init() throws {
        scratch = try Scratch()
        cache = UploadCache(path: scratch["cache"])
        try scratch.shell("mkdir in")
    }

    private func options() -> PackOptions {
        scratch.settle()
        var options = PackOptions()
        (options.cache, options.auditsPacks) = (cache.resumed(), true)
        options.presentBlobs = BlobSet(cache.blobs().filter { store.blobs[$0] != nil })
        (options.sizeBytesMax, options.entryCountMax) = (
            TreeLimits.dataSizeBytesMax, TreeLimits.dataEntryCountMax
        )
        return options
    }

    /// Packs as `data put` does; `meanwhile` runs after the files are scanned, before the upload.
    private func put(
        _ adjust: (inout PackOptions) -> Void = { _ in }, meanwhile: () throws -> Void = {}
    ) throws -> (result: PackResult, plan: SharedUploadPlan) {
        var options = options()
        let plan = try SharedUploadPlan(of: sources, options: options)
        options.presentBlobs = plan.reusable
        adjust(&options)
        try meanwhile()
        return (try TreePacker.pack(sources, into: store, options: options), plan)
    }

    private func writeFiles(_ count: Int) throws {
        for number in 0..<count {
            try scratch.write(noise(20_000, seed: UInt64(number + 1)), to: "in/\(number).jpg")
        }
    }

    /// Whether `secret` occurs in any of the tree's data blobs.
    private func reveals(_ secret: [UInt8], in tree: FileTree) throws -> Bool {
        var isFound = false
        try TreeManifest(root: tree.digest, from: store).forEachDataBlob(from: store) {
            let content = try BlobCodec().decode(store.blobs.blob($0))
            isFound = isFound || content.firstRange(of: secret) != nil
        }
        return isFound
    }

    @Test(arguments: ["rm in/77.jpg", "echo public >in/77.jpg"])
    func `no blob of the next version has a removed file, and only its pack is read again`(
        change: String
    ) throws {
        try writeFiles(400)
        let secret = Array(noise(20_000, seed: 78).prefix(32))
        #expect(try reveals(secret, in: put().result.tree))
        #expect(try put().plan.newSizeBytes == 0)
        try scratch.shell(change)
        let (result, plan) = try put()
        #expect(try !reveals(secret, in: result.tree) && !result.hasPartialPack)
        #expect(plan.newSizeBytes == result.tree.sizeBytes - result.reusedSizeBytes)
        #expect((1..<4 << 20).contains(plan.newSizeBytes))
    }

    @Test func `a file that is removed during the upload is noticed`() throws {
        try writeFiles(100)
        _ = try put()
        #expect(try put(meanwhile: { try scratch.shell("rm in/77.jpg") }).result.hasPartialPack)
        #expect(try !put().result.hasPartialPack)
    }

    @Test func `an interrupted upload does not read again what it has sent`() throws {
        try writeFiles(600)
        var count = 0
        #expect(throws: FileTreeError.self) {
            try put {
                $0.progress = { count = Int($0.entryCount) }
                $0.isCanceled = { count > 500 }
            }
        }
        let (result, plan) = try put()
        #expect(result.tree.sizeBytes == 12_000_000 && plan.newSizeBytes < 8_000_000)
        try scratch.shell("mkdir out")
        try TreeUnpacker.unpack(result.tree.digest, from: store, into: scratch["out"])
        #expect(try scratch.inventory("out") == scratch.inventory("in"))
    }

    @Test func `a set may have 16 TiB, and is refused beyond that before any file is read`() throws
    {
        try scratch.shell("cd in; for n in $(seq 16); do truncate -s 1T $n; done")
        #expect(try SharedUploadPlan(of: sources, options: options()).total.sizeBytes == 16 << 40)
        try scratch.shell("echo >in/more")
        let error = #expect(throws: FileTreeError.self) {
            try SharedUploadPlan(of: sources, options: options())
        }
        #expect(error?.code == .limit && "\(error as Any)".contains("16 TiB"))
    }

    @Test func `the cache holds a file of 400 GiB in more than 262,144 blobs`() throws {
        let count = 300_000
        let status = FileStatus(
            kind: .file, mode: 0o644, sizeBytes: UInt64(count) * 1_400_000, modifiedNanoseconds: 0,
            changedNanoseconds: 0, inode: 1)
        var stamp = Stamp(path: try TreePath("huge"), status: status)
        for number in 0..<count {
            let blob = BlobDigest(hashing: Array("\(number)".utf8))
            stamp.add(Extent(blob: blob, blobSizeBytes: 1_400_000, offset: 0, length: 1_400_000))
        }
        let writer = StampWriter(path: scratch["cache"])
        writer.append(stamp)
        try writer.commit()
        #expect(StampReader(path: scratch["cache"]).next()?.isComplete == true)
        #expect(cache.blobs().count == count)
    }
}
