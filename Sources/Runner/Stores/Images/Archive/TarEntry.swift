/// One entry of a tar archive, with names as bytes, since file systems have no encoding.
struct TarEntry: Hashable {
    enum Kind: Hashable {
        case regular
        case hardLink
        case symbolicLink
        case characterDevice
        case blockDevice
        case directory
        case pipe
    }

    var kind = Kind.regular
    /// The path below the root, without `.`, `..` and doubled slashes; empty for the root itself.
    var path: [UInt8] = []
    /// The link's target: normalized like `path` for a hard link, verbatim for a symlink.
    var link: [UInt8] = []
    /// Permission bits, with set-user-ID and the like.
    var mode: UInt32 = 0
    var user: UInt32 = 0
    var group: UInt32 = 0
    var sizeBytes: UInt64 = 0
    /// The modification time, in seconds since 1970.
    var seconds: Int64 = 0
    var major: UInt32 = 0
    var minor: UInt32 = 0
    /// Extended attributes, in the order of the archive.
    var attributes: [TarAttribute] = []

    /// The path split into parent directory and last component; `nil` for the root.
    var split: (parent: [UInt8], name: [UInt8])? {
        guard !path.isEmpty else { return nil }
        guard let slash = path.lastIndex(of: UInt8(ascii: "/")) else { return ([], path) }
        return (Array(path[..<slash]), Array(path[(slash + 1)...]))
    }

    /// The memory used by the entry's names and attributes, in bytes.
    var textsSizeBytes: Int {
        attributes.reduce(path.count + link.count) {
            $0 + MemoryLayout<TarAttribute>.stride + $1.name.utf8.count + $1.value.count
        }
    }

    /// The path as text, for messages.
    var shown: String { String(decoding: path, as: UTF8.self) }
}

/// An extended attribute of a file.
struct TarAttribute: Hashable {
    var name: String
    var value: [UInt8]
}

/// Validates and normalises the paths in tar archives.
enum TarPath {
    /// The kernel's limit on a path's length, in bytes.
    static let sizeBytesMax = 4_095
    /// The longest single name, in bytes.
    static let nameSizeBytesMax = 255

    /// Removes `.`, `..` and extra slashes; a leading slash means the archive's own root.
    ///
    /// - Throws: `.unsafePath` for a `..` that reaches the root or above, a NUL, or a long name.
    static func normalised(_ path: [UInt8]) throws(ImageError) -> [UInt8] {
        let shown = String(decoding: path.prefix(200), as: UTF8.self)
        guard path.count <= sizeBytesMax, !path.contains(0) else {
            throw ImageError(.unsafePath, "the archive has a path that is too long: \(shown)…")
        }
        var parts: [ArraySlice<UInt8>] = []
        var hasClimbed = false
        for part in path.split(separator: UInt8(ascii: "/")) {
            if part == [0x2E] { continue }
            if part == [0x2E, 0x2E] {
                guard parts.popLast() != nil else { throw leadsOut(shown) }
                hasClimbed = true
                continue
            }
            guard part.count <= nameSizeBytesMax else {
                throw ImageError(.unsafePath, "the archive has a name that is too long: \(shown)…")
            }
            parts.append(part)
        }
        guard !hasClimbed || !parts.isEmpty else { throw leadsOut(shown) }
        return Array(parts.joined(separator: [UInt8(ascii: "/")]))
    }

    private static func leadsOut(_ shown: String) -> ImageError {
        ImageError(.unsafePath, "the archive has a path that points outside it: \(shown)")
    }
}
