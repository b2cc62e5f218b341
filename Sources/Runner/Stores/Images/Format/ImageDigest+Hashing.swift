import FileTrees
package import Model

extension ImageDigest {
    /// The digest of some bytes.
    package init(of bytes: [UInt8]) {
        self.init(hashing: bytes)
    }
}
