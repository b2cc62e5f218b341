import ControlAPI
import Foundation
import Glibc

/// Records that are written once and read later, in flat memory.
///
/// Beyond a megabyte they go to a temporary file without a name, which ends with the process.
/// One thread uses it at a time.
final class Spool: @unchecked Sendable {
    /// How many records there are.
    private(set) var count = 0
    private var file: Int32?
    private var fileSizeBytes = 0
    /// What follows the file's content; a NUL byte ends each record.
    private var tail: [UInt8] = []
    /// Where each block of records begins.
    private var offsets: [Int] = []
    private var cached: (block: Int, records: [ArraySlice<UInt8>])?

    private static let tailSizeBytesMax = 1 << 20
    private static let blockCount = 128
    private static var folder: String {
        ProcessInfo.processInfo.environment["TMPDIR"].flatMap { $0.isEmpty ? nil : $0 } ?? "/tmp"
    }

    deinit {
        if let file { close(file) }
    }

    /// Adds a record, which has no NUL byte.
    func append(_ record: some Collection<UInt8>) throws(InvalidInput) {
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
    func record(at position: Int) throws(InvalidInput) -> ArraySlice<UInt8> {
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
        var bytes = [UInt8](repeating: 0, count: end - start)
        guard pread(file, &bytes, end - start, start) == end - start else {
            throw Self.failure("read", errno)
        }
        return bytes[...]
    }

    private func spill() throws(InvalidInput) {
        let descriptor: Int32
        if let file { descriptor = file } else { descriptor = try Self.createFile() }
        file = descriptor
        if let failure = Output.write(tail, to: descriptor) {
            throw Self.failure("write", failure.code)
        }
        fileSizeBytes += tail.count
        tail.removeAll(keepingCapacity: true)
    }

    private static func createFile() throws(InvalidInput) -> Int32 {
        var path = Array("\(folder)/magpie-XXXXXX".utf8CString)
        let file = mkstemp(&path)
        guard file >= 0 else { throw failure("create", errno) }
        unlink(path)
        return file
    }

    private static func failure(_ action: String, _ code: Int32) -> InvalidInput {
        InvalidInput(
            "cannot \(action) a temporary file in \(folder): \(String(cString: strerror(code))); "
                + "set TMPDIR to a writable folder with free space")
    }
}
