import Model

/// A certificate's SHA-256, which identifies a node's API.
package struct CertificateFingerprint: Hashable, Sendable, CustomStringConvertible {
    private let digits: String

    private static let prefix = "sha256:"

    /// Creates a fingerprint from the 32 bytes of a SHA-256 hash.
    package init(sha256 bytes: some Sequence<UInt8>) { digits = bytes.hexadecimal }

    /// Parses `sha256:` and 64 hex digits, in either case and with optional colons.
    package init?(_ text: String) {
        var rest = Substring(text.lowercased())
        if rest.hasPrefix(CertificateFingerprint.prefix) {
            rest = rest.dropFirst(CertificateFingerprint.prefix.count)
        }
        let found = rest.filter { $0 != ":" }
        guard found.count == 64, found.allSatisfy({ $0.isASCII && $0.isHexDigit }) else {
            return nil
        }
        digits = found
    }

    /// The form `sha256:…`.
    package var description: String { CertificateFingerprint.prefix + digits }
}
