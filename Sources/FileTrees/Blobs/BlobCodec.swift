import Zstd

/// Converts between a blob's content and its stored bytes: a tag, then raw or zstd content.
final class BlobCodec {
    private var compressor: OpaquePointer?
    private var decompressor: OpaquePointer?

    private static let rawTag: UInt8 = 0
    private static let zstdTag: UInt8 = 1
    private static let level: Int32 = 1
    private static let sampleSizeBytes = 4 << 10
    private static let sampleCount = 4

    deinit {
        ZSTD_freeCCtx(compressor)
        ZSTD_freeDCtx(decompressor)
    }

    func encode(_ content: UnsafeRawBufferPointer) -> [UInt8] {
        precondition(content.count <= TreeLimits.contentSizeBytesMax, "a blob is too large")
        if looksCompressible(content), let stored = compressed(content) { return stored }
        return [UInt8](unsafeUninitializedCapacity: content.count + 1) { stored, count in
            stored[0] = Self.rawTag
            UnsafeMutableRawBufferPointer(rebasing: UnsafeMutableRawBufferPointer(stored)[1...])
                .copyMemory(from: content)
            count = content.count + 1
        }
    }

    func decode(
        _ stored: [UInt8], sizeBytesMax: Int = TreeLimits.contentSizeBytesMax
    ) throws(FileTreeError) -> ArraySlice<UInt8> {
        guard stored.count <= sizeBytesMax + 1 else { throw .damaged("a blob is too large") }
        if stored.first == Self.rawTag { return stored.dropFirst() }
        guard stored.first == Self.zstdTag,
            let content = stored.dropFirst().withUnsafeBytes({ expanded($0, max: sizeBytesMax) })
        else { throw .damaged("a blob cannot be decompressed") }
        return content[...]
    }

    /// Whether the content is worth compressing; large content is sampled, to skip media and
    /// archives.
    private func looksCompressible(_ content: UnsafeRawBufferPointer) -> Bool {
        guard content.count >= 16 * Self.sampleCount * Self.sampleSizeBytes else { return true }
        return (0..<Self.sampleCount).contains { index in
            let start = content.count / (2 * Self.sampleCount) * (2 * index + 1)
            let sample = content[start..<start + Self.sampleSizeBytes]
            return compressed(UnsafeRawBufferPointer(rebasing: sample)) != nil
        }
    }

    /// The content as a compressed blob; `nil` unless compression saves a sixteenth.
    private func compressed(_ content: UnsafeRawBufferPointer) -> [UInt8]? {
        if compressor == nil { compressor = ZSTD_createCCtx() }
        guard let compressor else { return nil }
        let room = content.count - content.count / 16
        let stored = [UInt8](unsafeUninitializedCapacity: room + 1) { stored, count in
            stored[0] = Self.zstdTag
            let size = ZSTD_compressCCtx(
                compressor, stored.baseAddress?.advanced(by: 1), room, content.baseAddress,
                content.count, Self.level)
            count = ZSTD_isError(size) == 0 ? size + 1 : 0
        }
        return stored.isEmpty ? nil : stored
    }

    private func expanded(_ frame: UnsafeRawBufferPointer, max: Int) -> [UInt8]? {
        // zstd returns huge values for "unknown" and "error", so the size check rejects those too.
        let size = ZSTD_getFrameContentSize(frame.baseAddress, frame.count)
        if decompressor == nil { decompressor = ZSTD_createDCtx() }
        guard size > 0, size <= max, let decompressor else { return nil }
        let content = [UInt8](unsafeUninitializedCapacity: Int(size)) { content, count in
            let written = ZSTD_decompressDCtx(
                decompressor, content.baseAddress, Int(size), frame.baseAddress, frame.count)
            count = ZSTD_isError(written) == 0 ? written : 0
        }
        return content.count == size ? content : nil
    }
}
