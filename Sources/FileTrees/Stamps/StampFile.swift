import Glibc
import Model

/// The file format of upload caches and of unpacked folders' stamps: `Stamp`s sorted by path.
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
    private let fileSizeBytes: UInt64
    private var stamps: ArraySlice<Stamp> = []

    init(path: String) {
        file = Descriptor.workingDirectory.openFile(FileName(path), follows: true)
        fileSizeBytes = file?.status?.sizeBytes ?? 0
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
        guard sizeBytes <= min(StampFrame.sizeBytesMax, fileSizeBytes),
            let content = file.read(count: Int(sizeBytes)),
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
    private let keepsDraft: Bool
    /// Where each written frame starts, the size of its content, and the path of its last stamp.
    private var written: [(offset: Int, sizeBytes: Int, last: TreePath)] = []
    private var last = TreePath.root

    convenience init(path: String) { self.init(path: path, draft: nil) }

    /// Begins writing a stamp file through a temporary file.
    ///
    /// `draft`, if set, is the temporary file's path, and that file is kept even if never
    /// committed.
    init(path: String, draft: String?) {
        (self.path, keepsDraft) = (path, draft != nil)
        temporary = FileName(
            draft ?? "\(path).\(String(UInt64.random(in: 0 ... .max), radix: 36)).tmp")
        file = Descriptor.workingDirectory.createFile(temporary)
        if file?.write(StampFile.header[...]) != true { failure = .system("write", path) }
    }

    deinit {
        guard file != nil else { return }
        if keepsDraft { flush() } else { unlink(temporary.text) }
    }

    func append(_ stamp: Stamp) {
        frame.append(stamp)
        last = stamp.path
        if frame.isFull { flush() }
    }

    /// Completes the file; stamps that were appended before a touch get the status after it.
    func commit(after touches: [ChangeOrder.Touch] = []) throws(FileTreeError) {
        flush()
        var due = touches.sorted { $0.path < $1.path }[...]
        for (offset, sizeBytes, last) in written where !due.isEmpty {
            let own = due.prefix { $0.path <= last }
            due.removeFirst(own.count)
            if !own.isEmpty { apply(own, toFrameAt: offset, sizeBytes: sizeBytes) }
        }
        if let failure { throw failure }
        guard file?.close() == true, rename(temporary.text, path) == 0 else {
            throw .system("write", path)
        }
        file = nil
    }

    private func flush() {
        defer { frame = StampFrame() }
        guard failure == nil, !frame.content.isEmpty else { return }
        let end = written.last.map { $0.offset + StampFile.frameHeaderSizeBytes + $0.sizeBytes }
        written.append((end ?? StampFile.header.count, frame.content.count, last))
        write(frame)
    }

    /// Rewrites a frame in place; all ctimes of this century have the same encoded size.
    private func apply(
        _ touches: ArraySlice<ChangeOrder.Touch>, toFrameAt offset: Int, sizeBytes: Int
    ) {
        guard let file, lseek(file.number, offset + StampFile.frameHeaderSizeBytes, SEEK_SET) > 0,
            let stamps = try? StampFrame.stamps(in: file.read(count: sizeBytes) ?? [])
        else { return }
        let byPath = Dictionary(grouping: touches, by: \.path)
        var frame = StampFrame()
        for var stamp in stamps {
            for touch in byPath[stamp.path] ?? [] where touch.before == stamp.status {
                stamp.status = touch.after
            }
            frame.append(stamp)
        }
        if frame.content.count == sizeBytes, lseek(file.number, offset, SEEK_SET) == offset {
            write(frame)
        }
    }

    private func write(_ frame: StampFrame) {
        var writer = ByteWriter()
        writer.fixed64(UInt64(frame.content.count))
        BlobDigest(hashing: frame.content).encode(into: &writer)
        writer.raw(frame.content)
        if file?.write(writer.bytes[...]) != true { failure = .system("write", path) }
    }
}
