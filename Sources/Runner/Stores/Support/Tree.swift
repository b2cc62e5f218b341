/// Directory trees that strangers filled: names are bytes, and links are never followed.
package enum Tree {
    /// Removes all that it can of a file or a tree, but for the inodes that are kept.
    package static func remove(_ path: [UInt8], unless isKept: (UInt64) -> Bool = { _ in false })
        throws(ImageError)
    {
        let code = Files.remove(bytes: path, unless: isKept)
        if code != 0 { throw .system("remove", String(decoding: path, as: UTF8.self), errno: code) }
    }
}
