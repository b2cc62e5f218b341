import Model

/// A rank's rename or removal of a folder.
package struct FolderMove: Hashable, Sendable {
    /// The rank's sequence number for this move, from 1.
    package var number: UInt64
    /// The folder's path before it was renamed or removed.
    package var source: TreePath
    /// The folder's new path; `nil` if it was removed.
    package var destination: TreePath?
    /// When the node noticed the move, since 1970.
    package var nanoseconds: Int64

    /// How many of its latest moves a rank remembers.
    package static let countMax = 4_096

    /// Describes a rank's rename or removal of a folder.
    package init(number: UInt64, source: TreePath, destination: TreePath?, nanoseconds: Int64) {
        self.number = number
        self.source = source
        self.destination = destination
        self.nanoseconds = nanoseconds
    }

    /// Whether the folder's old path is unknown; `source` is then its new path.
    var isUnseen: Bool { source == destination }

    /// Where a path is after the move; `nil` if it was removed.
    package func place(of path: TreePath) -> TreePath? {
        guard source.contains(path) else { return path }
        return destination.flatMap {
            TreePath(valid: $0.bytes + path.bytes.dropFirst(source.bytes.count))
        }
    }

    /// Applies the folder's rename or removal to the entries at and below its old path.
    func apply<Value>(to entries: inout [TreePath: Value]) {
        let moved = entries.filter { source.contains($0.key) }
        for path in moved.keys { entries[path] = nil }
        for (path, value) in moved {
            if let place = place(of: path) { entries[place] = value }
        }
    }
}

extension FolderMove {
    func encode(into writer: inout ByteWriter) {
        writer.varint(number)
        writer.blob(source.bytes)
        writer.bool(destination != nil)
        if let destination { writer.blob(destination.bytes) }
        writer.signed(nanoseconds)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        number = try reader.varint()
        source = try TreePath(from: &reader)
        destination = try reader.bool() ? try TreePath(from: &reader) : nil
        nanoseconds = try reader.signed()
    }
}
