import CShims
import Glibc

/// Reads a file in pieces that end at content-defined boundaries, so an edit changes few pieces.
///
/// The search for a boundary skips the first MiB of each piece, so about 80% of all bytes are never
/// scanned.
final class FileSplitter {
    private let buffer = UnsafeMutableRawBufferPointer.allocate(
        byteCount: TreeLimits.contentSizeBytesMax, alignment: 16)

    static let pieceSizeBytesMin = 1 << 20
    private static let stepSizeBytes = 128 << 10

    deinit {
        buffer.deallocate()
    }

    /// Yields up to `sizeBytes` of a file in pieces, and returns the number of bytes read.
    func split(
        _ file: Descriptor, sizeBytes: UInt64, path: @autoclosure () -> String,
        _ body: (UnsafeRawBufferPointer) throws -> Void
    ) throws -> UInt64 {
        var (filled, readBytes) = (0, UInt64(0))
        var isAtEnd = sizeBytes == 0
        while !isAtEnd {
            let searched = max(filled, Self.pieceSizeBytesMin)
            let room = min(searched + Self.stepSizeBytes, buffer.count) - filled
            let wanted = Int(min(UInt64(room), sizeBytes - readBytes))
            guard let count = file.read(into: .init(rebasing: buffer[filled..<filled + wanted]))
            else { throw FileTreeError.system("read", path()) }
            filled += count
            readBytes += UInt64(count)
            isAtEnd = count < wanted || readBytes == sizeBytes
            var end =
                filled > searched
                ? magpie_content_boundary(buffer.baseAddress, searched, filled) : 0
            if end == 0, filled == buffer.count { end = filled }
            guard end > 0 else { continue }
            try body(UnsafeRawBufferPointer(rebasing: buffer[..<end]))
            buffer.copyMemory(from: UnsafeRawBufferPointer(rebasing: buffer[end..<filled]))
            filled -= end
        }
        if filled > 0 { try body(UnsafeRawBufferPointer(rebasing: buffer[..<filled])) }
        return readBytes
    }
}
