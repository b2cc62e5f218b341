/// Operations on untrusted directory trees: names are bytes, and links are never followed.
package enum Tree {
    /// Removes as much of a file or tree as possible, except inodes that `isKept` selects.
    package static func remove(_ path: [UInt8], unless isKept: (UInt64) -> Bool = { _ in false })
        throws(ImageError)
    {
        let code = Files.remove(bytes: path, unless: isKept)
        if code != 0 { throw .system("remove", String(decoding: path, as: UTF8.self), errno: code) }
    }
}
