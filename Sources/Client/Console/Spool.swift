package import ControlAPI
import Foundation
import Glibc
import OperatingSystem

/// Records that are written once and read later, in constant memory.
///
/// Beyond a megabyte they spill to an unlinked temporary file. One thread uses it at a time.
package final class Spool: @unchecked Sendable {
    /// How many records there are.
    package private(set) var count = 0
    private var file: Descriptor?
    private var fileSizeBytes = 0
    /// The records not yet spilled to the file, each NUL-terminated.
    private var tail: [UInt8] = []
    /// Where each block of records begins.
    private var offsets: [Int] = []
    private var cached: (block: Int, records: [ArraySlice<UInt8>])?

    private static let tailSizeBytesMax = 1 << 20
    private static let blockCount = 128
    private static var folder: String {
        ProcessInfo.processInfo.environment["TMPDIR"]?.nonEmpty ?? "/tmp"
    }

    /// Creates an empty spool, without a file yet.
    package init() {}

    /// Adds a record, which has no NUL byte.
    package func append(_ record: some Collection<UInt8>) throws(InvalidInput) {
        if count.isMultiple(of: Self.blockCount) {
            if tail.count >= Self.tailSizeBytesMax { try spill() }
            offsets.append(fileSizeBytes + tail.count)
        }
        tail += record
        tail.append(0)
        count += 1
        cached = nil
    }

    /// The record at a position, from 0; reading them in order is the quickest.
    package func record(at position: Int) throws(InvalidInput) -> ArraySlice<UInt8> {
        let (block, place) = position.quotientAndRemainder(dividingBy: Self.blockCount)
        if let cached, cached.block == block { return cached.records[place] }
        let records = try bytes(of: block).split(separator: 0, omittingEmptySubsequences: false)
        cached = (block, records)
        return records[place]
    }

    private func bytes(of block: Int) throws(InvalidInput) -> ArraySlice<UInt8> {
        let start = offsets[block]
        let end = block + 1 < offsets.count ? offsets[block + 1] : fileSizeBytes + tail.count
        guard let file, start < fileSizeBytes else {
            return tail[(start - fileSizeBytes)..<(end - fileSizeBytes)]
        }
        guard let bytes = file.read(count: end - start, at: start), bytes.count == end - start
        else {
            throw Self.failure("read", errno)
        }
        return bytes[...]
    }

    private func spill() throws(InvalidInput) {
        if file == nil {
            var path = Array("\(Self.folder)/magpie-XXXXXX".utf8CString)
            file = Descriptor(mkstemp(&path))
            guard file != nil else { throw Self.failure("create", errno) }
            unlink(path)
        }
        guard file?.write(tail) == true else { throw Self.failure("write", errno) }
        fileSizeBytes += tail.count
        tail.removeAll(keepingCapacity: true)
    }

    private static func failure(_ action: String, _ code: Int32) -> InvalidInput {
        InvalidInput(
            "cannot \(action) a temporary file in \(folder): \(errorText(code)); "
                + "set TMPDIR to a writable folder with free space")
    }
}
