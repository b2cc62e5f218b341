import Dispatch
import FileTrees
import Model
import Synchronization

/// Reads and verifies the next blobs of a tree on a second thread, while the caller writes files.
///
/// One caller at a time.
final class ReadAhead: BlobSource {
    private final class Read: Sendable {
        let digest: BlobDigest
        let isDone = DispatchSemaphore(value: 0)
        let result = Mutex<Result<[UInt8], BlobError>?>(nil)

        init(_ digest: BlobDigest) {
            self.digest = digest
        }
    }

    /// How many blobs are read before they are asked for.
    private static let windowCountMax = 2

    private let reader: TreeReader
    private let queue = DispatchQueue(label: "magpie.read-ahead")
    private var expected: ArraySlice<BlobDigest> = []
    private var window: [Read] = []

    init(_ reader: TreeReader) {
        self.reader = reader
    }

    var isTrusted: Bool { reader.isTrusted }

    func expect(_ digests: [BlobDigest]) {
        expected = ArraySlice(Array(expected) + digests)
        fillWindow()
    }

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
        guard window.first?.digest == digest else { return try reader.blob(digest) }
        let read = window.removeFirst()
        fillWindow()
        read.isDone.wait()
        guard let result = read.result.withLock({ $0.take() }) else {
            preconditionFailure("a finished read has no result")
        }
        return try result.get()
    }

    private func fillWindow() {
        while window.count < Self.windowCountMax, let digest = expected.popFirst() {
            let read = Read(digest)
            window.append(read)
            queue.async { [reader] in
                let result = Result { () throws(BlobError) in try reader.blob(digest) }
                read.result.withLock { $0 = result }
                read.isDone.signal()
            }
        }
    }
}
