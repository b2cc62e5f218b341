/// The identity of an image, or of one of its parts: the SHA-256 of its bytes.
///
/// Source: OCI image specification, "Descriptors".
package struct ImageDigest: Hashable, Comparable, Sendable, LosslessStringConvertible {
    /// The 32 bytes of the SHA-256 hash.
    package let bytes: [UInt8]

    /// How long a hash is, in bytes.
    package static let sizeBytes = 32

    /// Makes a digest; `nil` unless there are 32 bytes.
    package init?(_ bytes: [UInt8]) {
        guard bytes.count == ImageDigest.sizeBytes else { return nil }
        self.bytes = bytes
    }

    /// Reads `sha256:` and 64 lower-case hexadecimal digits.
    package init?(_ description: String) {
        guard description.hasPrefix("sha256:") else { return nil }
        self.init(hex: String(description.dropFirst("sha256:".utf8.count)))
    }

    /// Parses 64 lower-case hexadecimal digits, without the `sha256:` prefix.
    package init?(hex: String) {
        guard hex.utf8.count == 2 * ImageDigest.sizeBytes else { return nil }
        var bytes: [UInt8] = []
        var high: UInt8?
        for digit in hex.utf8 {
            let value: UInt8
            switch digit {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): value = digit - UInt8(ascii: "0")
            case UInt8(ascii: "a")...UInt8(ascii: "f"): value = digit - UInt8(ascii: "a") + 10
            default: return nil
            }
            if let upper = high {
                bytes.append(upper << 4 | value)
                high = nil
            } else {
                high = value
            }
        }
        self.bytes = bytes
    }

    /// Sixty-four lower-case hexadecimal digits.
    package var hex: String {
        String(unsafeUninitializedCapacity: 2 * bytes.count) { text in
            let digits = ("0123456789abcdef" as StaticString).utf8Start
            for (index, byte) in bytes.enumerated() {
                text[2 * index] = digits[Int(byte >> 4)]
                text[2 * index + 1] = digits[Int(byte & 15)]
            }
            return 2 * bytes.count
        }
    }

    /// `sha256:` and the hexadecimal digits.
    package var description: String { "sha256:\(hex)" }

    /// The first twelve digits, for people.
    package var short: String { String(hex.prefix(12)) }

    /// Hashes all bytes in one call, which is much faster than an array's hashing of each.
    package func hash(into hasher: inout Hasher) {
        bytes.withUnsafeBytes { hasher.combine(bytes: $0) }
    }

    /// Orders by bytes.
    package static func < (left: ImageDigest, right: ImageDigest) -> Bool {
        left.bytes.lexicographicallyPrecedes(right.bytes)
    }
}

extension ImageDigest: WireCodable {
    /// Writes the 32 bytes.
    package func encode(into writer: inout ByteWriter) { writer.raw(bytes) }

    /// Reads 32 bytes.
    package init(from reader: inout ByteReader) throws(CodecError) {
        bytes = Array(try reader.raw(ImageDigest.sizeBytes))
    }
}
