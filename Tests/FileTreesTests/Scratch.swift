import Foundation
import Glibc
import Model
import TreeFixtures
import Synchronization

@testable import FileTrees

/// A temporary folder, with helpers that build and inspect real files.
final class Scratch {
    let path: String

    init() throws {
        path = "\(FileManager.default.temporaryDirectory.path)/magpie-trees-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    deinit {
        _ = try? shell("cd /; chmod -R u+rwx '\(path)'; rm -rf '\(path)'")
    }

    subscript(name: String) -> String { "\(path)/\(name)" }

    /// Runs a Bash script in the folder, and returns its output with each byte as one character.
    @discardableResult
    func shell(_ script: String) throws -> String {
        let command = "cd '\(path)' && exec bash -euc '\(script.replacing("'", with: "'\\''"))'"
        guard let pipe = popen(command, "re") else { throw ScriptFailure(script: script) }
        var output = String.UnicodeScalarView()
        while case let byte = fgetc(pipe), byte != EOF {
            output.append(Unicode.Scalar(UInt8(byte)))
        }
        guard pclose(pipe) == 0 else { throw ScriptFailure(script: script) }
        return String(output)
    }

    func write(_ bytes: some Sequence<UInt8>, to name: String) throws {
        try Data(bytes).write(to: URL(fileURLWithPath: self[name]))
    }

    /// Lists the kind, mode, time, link target and checksum of everything in a folder, using
    /// external tools.
    func inventory(_ folder: String) throws -> String {
        try shell(
            """
            cd \(folder); export LC_ALL=C
            find . -mindepth 1 -printf '%P %y %m %T@ %l\\0' | sort -z
            find . -type f -print0 | sort -z | xargs -0r cksum
            """)
    }

    /// Each file's text, each link's target and each folder's name, sorted and on one line.
    func summary(_ folder: String) throws -> String {
        try shell(
            """
            cd \(folder); find . -mindepth 1 -printf '%P\\n' | LC_ALL=C sort | while read -r p; do
                if [ -L "$p" ]; then echo "$p->$(readlink "$p")"
                elif [ -d "$p" ]; then echo "$p/"; else echo "$p=$(<"$p")"; fi
            done
            """
        ).split(separator: "\n").joined(separator: " ")
    }

    /// Waits until the file system's clock has passed the current time, and returns that time.
    ///
    /// Later edits then get later timestamps than all earlier edits.
    @discardableResult
    func settle() -> Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        let moment = FileClock.nanoseconds(time)
        while !FileClock.hasPassed(moment) { usleep(1_000) }
        return moment
    }
}

struct ScriptFailure: Error {
    let script: String
}

/// A blob store that counts new bytes, and requires reads in the order given to `expect`.
final class TestStore: BlobSink, BlobSource {
    let blobs = MemoryBlobs()
    private let announced = Mutex<[BlobDigest]>([])
    private let counts = Mutex((newBytes: 0, reads: 0))

    func put(_ bytes: [UInt8], as digest: BlobDigest) {
        if blobs[digest] == nil { counts.withLock { $0.newBytes += bytes.count } }
        blobs[digest] = bytes
    }

    func expect(_ digests: [BlobDigest]) {
        announced.withLock { $0 += digests }
    }

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
        guard announced.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) == digest else {
            throw ScriptFailure(script: "blob \(digest.short) was not announced")
        }
        counts.withLock { $0.reads += 1 }
        return try blobs.blob(digest)
    }

    /// The number of new bytes stored, and of reads, since the last call.
    func takeCounts() -> (newBytes: Int, reads: Int) {
        counts.withLock { counts in
            defer { counts = (0, 0) }
            return counts
        }
    }

    func pack(_ path: String, _ adjust: (inout PackOptions) -> Void = { _ in }) throws -> PackResult
    {
        var options = PackOptions()
        adjust(&options)
        return try TreePacker.pack([PackSource(path: path)], into: self, options: options)
    }

    /// Packs as a client does, skipping the blobs that `cache` lists and this store already has.
    func upload(_ path: String, cache: UploadCache) throws -> PackResult {
        try pack(path) {
            $0.cache = cache
            $0.presentBlobs = BlobSet(cache.blobs().filter { blobs[$0] != nil })
        }
    }

    func entries(_ result: PackResult) throws -> [TreeEntry] {
        var entries: [TreeEntry] = []
        try TreeManifest(root: result.tree.digest, from: self).forEachEntry(from: self) {
            entries.append($0)
        }
        return entries
    }

    func paths(_ result: PackResult) throws -> String {
        try entries(result).map(\.path.description).joined(separator: " ")
    }
}

/// The code of the error that `body` throws; `nil` if it throws none of this library's.
func failure(_ body: () throws -> Any) -> FileTreeError.Code? {
    do {
        _ = try body()
        return nil
    } catch {
        return (error as? FileTreeError)?.code
    }
}

/// Bytes that do not compress, the same for the same seed.
func noise(_ count: Int, seed: UInt64) -> [UInt8] {
    var state = seed &* 0x9E37_79B9_7F4A_7C15 | 1
    let words = (0...count / 8).map { _ in
        state ^= state << 13
        state ^= state >> 7
        state ^= state << 17
        return state
    }
    return words.withUnsafeBytes { Array($0.prefix(count)) }
}
