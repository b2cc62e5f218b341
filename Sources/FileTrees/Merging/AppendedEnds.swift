/// What a local file and an incoming one each have after the file that was sent, if that is whole lines.
struct AppendedEnds {
    let sentSizeBytes: UInt64
    let local: [UInt8]
    let incoming: [UInt8]

    /// The most bytes that may have been appended to one file by all tasks together.
    static let sizeBytesMax: UInt64 = 256 << 20

    /// Reads the ends of two versions that begin with the sent file; `nil` if they cannot add up.
    init?(of entry: IncomingEntry, after sentSizeBytes: UInt64) {
        func end(of file: LocalFile) -> [UInt8]? {
            // The sent file's last byte is read too, since it must end a line.
            guard sentSizeBytes > 0, let opened = file.folder.file.openFile(FileName(file.name)),
                let sizeBytes = opened.status?.sizeBytes, sizeBytes >= sentSizeBytes,
                sizeBytes - sentSizeBytes <= Self.sizeBytesMax,
                case let count = Int(sizeBytes - sentSizeBytes) + 1,
                let bytes = opened.read(count: count, at: Int(sentSizeBytes) - 1),
                bytes.count == count, bytes.first == .newline, bytes.last == .newline,
                !bytes.contains(0)
            else { return nil }
            return Array(bytes.dropFirst())
        }
        guard let local = end(of: entry.target), let incoming = end(of: entry.temporary) else {
            return nil
        }
        (self.sentSizeBytes, self.local, self.incoming) = (sentSizeBytes, local, incoming)
    }
}

/// The ends that one download has added to local files, so that members' ends get their order and count once.
package final class AddedEnds {
    private struct File {
        /// The ends that the file finishes with; without a size, one is all that follows the sent file.
        var ends: [(writer: Int, sizeBytes: Int?)] = []
        /// The file's size with those ends.
        var sizeBytes: UInt64 = 0
        /// How often each end was found in place, by its checksum.
        var foundCounts: [UInt64: Int] = [:]
    }

    private let countsEqualEnds: Bool
    private var files: [TreePath: File] = [:]

    /// Ranks often all log the same line, so theirs do not count separately.
    package init(countsEqualEnds: Bool = true) { self.countsEqualEnds = countsEqualEnds }

    /// Notes that a member's version has replaced the file.
    func noteFirst(at path: TreePath, by writer: Int, sizeBytes: UInt64) {
        files[path] = File(ends: [(writer, nil)], sizeBytes: sizeBytes)
    }

    /// Where in the local end the incoming one goes; `nil` if it is there already.
    ///
    /// Only an end that `mayHaveCome` by an earlier download is looked for.
    func place(of ends: AppendedEnds, at path: TreePath, by writer: Int, mayHaveCome: Bool) -> Int?
    {
        var file = files[path] ?? File()
        defer { files[path] = file }
        if file.sizeBytes != ends.sentSizeBytes + UInt64(ends.local.count) { file.ends = [] }
        let sizes = file.ends.map { $0.sizeBytes ?? ends.local.count }
        let start = ends.local.count - sizes.reduce(0, +)
        if mayHaveCome || !countsEqualEnds {
            let key = Checksum(ends.incoming[...]).value
            let earlier = countsEqualEnds ? ends.local[..<start] : ends.local[...]
            if Self.count(of: ends.incoming, in: earlier) > file.foundCounts[key, default: 0] {
                if countsEqualEnds { file.foundCounts[key, default: 0] += 1 }
                return nil
            }
        }
        let position = file.ends.firstIndex { $0.writer > writer } ?? file.ends.count
        file.ends = zip(file.ends, sizes).map { ($0.writer, $1) }
        file.ends.insert((writer, ends.incoming.count), at: position)
        file.sizeBytes = ends.sentSizeBytes + UInt64(ends.local.count + ends.incoming.count)
        return start + sizes[..<position].reduce(0, +)
    }

    /// How often some whole lines occur among others.
    private static func count(of lines: [UInt8], in text: ArraySlice<UInt8>) -> Int {
        var (rest, count) = (text, 0)
        while let newline = rest.firstIndex(of: .newline) {
            let isFound = rest.starts(with: lines)
            if isFound { count += 1 }
            rest = isFound ? rest.dropFirst(lines.count) : rest[(newline + 1)...]
        }
        return count
    }
}
