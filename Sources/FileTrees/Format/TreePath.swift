import Model

/// An entry's path in a tree: slash-separated names of arbitrary bytes, without `.` or `..`.
package struct TreePath: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The path; empty for the root.
    package let bytes: [UInt8]

    /// The top of the tree, which is not an entry.
    package static let root = TreePath(unchecked: [])

    /// Reads a path that is relative to `/work` or begins with it.
    package init(_ text: String) throws(FileTreeError) {
        bytes = Array(try TreePath.names(in: text).joined(separator: [.slash]))
        guard isRoot || TreePath.isValid(bytes) else {
            throw FileTreeError(
                .limit,
                "\(FileTreeError.quoted(text)) is too long: a path may have "
                    + "\(TreeLimits.pathSizeBytesMax) bytes and \(TreeLimits.depthMax) names of "
                    + "\(TreeLimits.nameSizeBytesMax) bytes each")
        }
    }

    /// Wraps raw bytes; `nil` if they are not a valid entry path.
    package init?(valid bytes: [UInt8]) {
        guard TreePath.isValid(bytes) else { return nil }
        self.bytes = bytes
    }

    init(unchecked bytes: [UInt8]) {
        self.bytes = bytes
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        bytes = Array(try reader.blob(max: TreeLimits.pathSizeBytesMax))
        guard TreePath.isValid(bytes) else { throw .malformed }
    }

    /// Whether this is the top of the tree.
    package var isRoot: Bool { bytes.isEmpty }

    /// The last path component.
    package var name: [UInt8] { Array(bytes[nameStart...]) }

    /// The path as text, with invalid UTF-8 replaced and nothing escaped.
    package var description: String { isRoot ? "." : String(decoding: bytes, as: UTF8.self) }

    /// Whether `other` is this path or below it.
    package func contains(_ other: TreePath) -> Bool {
        if isRoot { return true }
        guard sharedCount(with: other) == bytes.count else { return false }
        return other.bytes.count == bytes.count || other.bytes[bytes.count] == .slash
    }

    /// Orders name by name, so that a folder is directly followed by all that is below it.
    package static func < (left: TreePath, right: TreePath) -> Bool {
        let index = left.sharedCount(with: right)
        if index == right.bytes.count { return false }
        if index == left.bytes.count || left.bytes[index] == .slash { return true }
        return right.bytes[index] != .slash && left.bytes[index] < right.bytes[index]
    }

    var names: [ArraySlice<UInt8>] { bytes.split(separator: .slash) }

    var nameStart: Int { bytes.lastIndex(of: .slash).map { $0 + 1 } ?? 0 }

    /// The containing folder; the root is its own parent.
    package var parent: TreePath { TreePath(unchecked: Array(bytes[..<max(nameStart - 1, 0)])) }

    /// FNV-1a with a final mix; it decides where packs and pages end, so it must not vary.
    var stableHash: UInt64 {
        var hash = bytes.fnv1a()
        hash = (hash ^ (hash >> 32)) &* 0x9E37_79B9_7F4A_7C15
        return hash ^ (hash >> 32)
    }

    func appending(_ name: ArraySlice<UInt8>) -> TreePath {
        var path: [UInt8] = []
        path.reserveCapacity(bytes.count + 1 + name.count)
        path += bytes
        if !isRoot { path.append(.slash) }
        path += name
        return TreePath(unchecked: path)
    }

    /// Splits a user's path or pattern into components, relative to `/work`.
    static func names(in text: String) throws(FileTreeError) -> [ArraySlice<UInt8>] {
        func invalid(_ reason: String) -> FileTreeError {
            FileTreeError(.invalidPath, "\(FileTreeError.quoted(text)) \(reason)")
        }
        let advice = "use a path inside \(TaskFiles.directory)"
        var names = Array(text.utf8).split(separator: .slash).filter { $0 != [.dot] }
        guard !text.utf8.contains(0) else { throw invalid("contains a NUL byte") }
        guard !names.contains([.dot, .dot]) else { throw invalid("contains '..'; \(advice)") }
        if text.utf8.first == .slash {
            guard names.first?.elementsEqual(TaskFiles.directory.utf8.dropFirst()) == true else {
                throw invalid("is outside the task's folder; \(advice)")
            }
            names.removeFirst()
        }
        return names
    }

    static func isValid(_ bytes: [UInt8]) -> Bool {
        var depth = 1
        var length = 0
        var dots = 0
        func isNameValid() -> Bool {
            length <= TreeLimits.nameSizeBytesMax && (length > 2 || dots < length)
        }
        for byte in bytes {
            if byte == .slash {
                guard isNameValid() else { return false }
                (depth, length, dots) = (depth + 1, 0, 0)
            } else {
                guard byte != 0 else { return false }
                length += 1
                if byte == .dot { dots += 1 }
            }
        }
        return isNameValid() && depth <= TreeLimits.depthMax
            && bytes.count <= TreeLimits.pathSizeBytesMax
    }

    private func sharedCount(with other: TreePath) -> Int {
        let count = min(bytes.count, other.bytes.count)
        var index = 0
        while index < count, bytes[index] == other.bytes[index] { index += 1 }
        return index
    }
}

extension UInt8 {
    static var slash: UInt8 { 0x2F }
    static var dot: UInt8 { 0x2E }
    static var newline: UInt8 { 0x0A }
    static var backslash: UInt8 { 0x5C }
}
