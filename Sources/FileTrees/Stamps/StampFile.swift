import Glibc
import Model

/// The file format of upload caches and baselines: `Stamp`s sorted by path.
///
/// A header is followed by frames, each with its size and SHA-256. A folder walk visits paths in
/// the same order, so the file is streamed during the walk.
private enum StampFile {
    static let header = Array("magpie stamps 1\n".utf8)
    static let frameHeaderSizeBytes = 8 + BlobDigest.sizeBytes
}

/// Reads stamps in order, up to any damage; a missing file counts as empty.
final class StampReader {
    private var file: Descriptor?
    private var stamps: ArraySlice<Stamp> = []

    init(path: String) {
        file = Descriptor.workingDirectory.openFile(FileName(path), follows: true)
        if file?.read(count: StampFile.header.count) != StampFile.header { file = nil }
    }

    func next() -> Stamp? {
        fill() ? stamps.removeFirst() : nil
    }

    /// The stamp of a path, if any; paths must be asked for in order.
    func stamp(of path: TreePath, passing passed: (Stamp) -> Void = { _ in }) -> Stamp? {
        while fill(), stamps[stamps.startIndex].path < path { passed(stamps.removeFirst()) }
        return stamps.first?.path == path ? stamps.removeFirst() : nil
    }

    private func fill() -> Bool {
        if stamps.isEmpty, let file {
            stamps = ((try? frame(in: file)) ?? [])[...]
            if stamps.isEmpty { self.file = nil }
        }
        return !stamps.isEmpty
    }

    private func frame(in file: Descriptor) throws(CodecError) -> [Stamp] {
        var header = ByteReader(file.read(count: StampFile.frameHeaderSizeBytes) ?? [])
        let sizeBytes = try header.fixed64()
        let digest = try BlobDigest(from: &header)
        guard sizeBytes <= StampFrame.sizeBytesMax, let content = file.read(count: Int(sizeBytes)),
            BlobDigest(hashing: content) == digest
        else { throw .malformed }
        return try StampFrame.stamps(in: content)
    }
}

/// Writes stamps to a temporary file, which replaces the real one on `commit`.
///
/// Only `commit` reports errors, since a cache can ignore them.
final class StampWriter {
    private let path: String
    private let temporary: FileName
    private var file: Descriptor?
    private var frame = StampFrame()
    private var failure: FileTreeError?

    init(path: String) {
        self.path = path
        temporary = FileName("\(path).\(String(UInt64.random(in: 0 ... .max), radix: 36)).tmp")
        file = Descriptor.workingDirectory.createFile(temporary)
        if file?.write(StampFile.header[...]) != true { failure = .system("write", path) }
    }

    deinit {
        if file != nil { unlink(temporary.text) }
    }

    func append(_ stamp: Stamp) {
        frame.append(stamp)
        if frame.isFull { flush() }
    }

    func commit() throws(FileTreeError) {
        flush()
        if let failure { throw failure }
        guard file?.close() == true, rename(temporary.text, path) == 0 else {
            throw .system("write", path)
        }
        file = nil
    }

    private func flush() {
        defer { frame = StampFrame() }
        guard failure == nil, !frame.content.isEmpty else { return }
        var writer = ByteWriter()
        writer.fixed64(UInt64(frame.content.count))
        BlobDigest(hashing: frame.content).encode(into: &writer)
        writer.raw(frame.content)
        if file?.write(writer.bytes[...]) != true { failure = .system("write", path) }
    }
}
