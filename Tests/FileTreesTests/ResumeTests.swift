import Glibc
import Model
import Testing
import TreeFixtures

@testable import FileTrees

/// A merge fetches only what its destination lacks.
@Suite struct ResumeTests {
    /// A blob source that counts the data bytes read, and fails beyond `limitBytes`.
    private final class Link: BlobSource {
        struct Broken: Error {}

        let blobs = MemoryBlobs()
        var data: Set<BlobDigest> = []
        var movedBytes = 0
        var limitBytes = Int.max
        var onRead: () throws -> Void = {}

        func blob(_ digest: BlobDigest) throws -> [UInt8] {
            let bytes = try blobs.blob(digest)
            guard data.contains(digest) else { return bytes }
            guard movedBytes < limitBytes else { throw Broken() }
            try onRead()
            movedBytes += bytes.count
            return bytes
        }
    }

    private let scratch: Scratch
    private let link = Link()
    private let partial =
        "here/" + String(decoding: PartialFile.name(for: Array("large".utf8)), as: UTF8.self)

    init() throws {
        scratch = try Scratch()
        try scratch.shell(
            "mkdir -p task/small here ledger; head -c 12M /dev/urandom >task/large; head -c 200K /dev/urandom | split -b 2K - task/small/"
        )
    }

    /// Merges as a new client would, and returns how many data bytes were transferred.
    @discardableResult
    private func fetch(_ path: String = "", breakingAfter limitBytes: Int = .max) throws -> Int {
        let tree = try TreePacker.pack([PackSource(path: scratch["task"])], into: link.blobs).tree
            .digest
        try TreeManifest(root: tree, from: link.blobs).forEachDataBlob(from: link.blobs) {
            link.data.insert($0)
        }
        (link.movedBytes, link.limitBytes) = (0, limitBytes)
        var options = MergeOptions()
        options.records.origins = FileOrigins(ledgerFolder: scratch["ledger"])
        (options.policy.force, options.scope.subpath) = (true, try TreePath(path))
        do {
            try TreeUnpacker.merge(tree, from: link, into: scratch["here"], options: options)
        } catch is Link.Broken {}
        return link.movedBytes
    }

    private var differences: String {
        get throws { try scratch.shell("diff -rq -x .magpie task here || true") }
    }

    @Test(arguments: ["", "large", "small", "small/ab"])
    func `a repeated download moves no data`(path: String) throws {
        #expect(try fetch(path) > 0)
        #expect(try fetch(path) == 0)
    }

    @Test func `a large file that is already present is not written again`() throws {
        try fetch()
        try scratch.shell("rm ledger/*")
        link.onRead = { [scratch] in
            let written = try scratch.shell("find here -maxdepth 1 -name '.magpie-*' -size +0")
            #expect(written == "")
        }
        #expect(try fetch("large") > 12 << 20)
        #expect(try differences == "")
    }

    @Test func `a matching file that is overwritten meanwhile stays, and the download says so`()
        throws
    {
        try fetch()
        try scratch.shell("echo more >>task/large")
        link.onRead = { [scratch] in try scratch.shell("printf mine >here/large") }
        let error = #expect(throws: FileTreeError.self) { try fetch() }
        #expect(error?.code == .changed)
        #expect(try scratch.shell("cat here/large") == "mine")
    }

    @Test func `a download that breaks twice moves each byte once`() throws {
        let broken = try fetch(breakingAfter: 3 << 20) + fetch(breakingAfter: 3 << 20)
        #expect(access(scratch["here/large"], F_OK) != 0)
        #expect(try broken + fetch() == link.data.reduce(0) { $0 + (link.blobs[$1]?.count ?? 0) })
        #expect(try differences == "")
    }

    @Test(arguments: [
        "printf edit | dd of=here/large conv=notrunc status=none; touch -r task/large here/large",
        "echo more >>task/large", "truncate -s -1 task/large", "rm here/small/ab",
        "cp -p here/small/aa here/small/ab",
    ])
    func `a change costs one blob`(script: String) throws {
        try fetch()
        try scratch.shell(script)
        #expect((1...TreeLimits.blobSizeBytesMax).contains(try fetch()))
        #expect(try differences == "")
    }

    @Test(arguments: [
        "truncate -s 0 $P; truncate -s 8M $P", "truncate -s 1500K $P",
        "head -c 2M /dev/urandom >task/large",
        "head -c 9M /dev/zero >task/large", "echo small >task/large", "cp task/large here",
        "rm ledger/*",
    ])
    func `a wrong partial file does not get into the result`(script: String) throws {
        try fetch(breakingAfter: 6 << 20)
        try scratch.shell("P=\(partial); test -s $P && { \(script); }")
        try fetch()
        #expect(try differences == "")
    }

    @Test func `a file that changes after the plan is fetched after all`() throws {
        try fetch()
        try scratch.shell("rm here/large")
        link.onRead = { [scratch] in try scratch.shell("cp here/small/aa here/small/ab") }
        try fetch()
        #expect(try differences == "")
    }

    @Test(arguments: ["ln -s ../other", "ln other", "cp other"])
    func `a link or a locked file with the partial name is left alone`(command: String) throws {
        try scratch.shell("printf mine >other; \(command) \(partial)")
        let file = open(scratch[partial], O_RDONLY | O_CLOEXEC)
        defer { close(file) }
        if command == "cp other" { flock(file, LOCK_EX) }
        try fetch()
        #expect(try scratch.shell("cat \(partial); rm \(partial)") == "mine")
        #expect(try differences == "")
    }
}
