package import Model

/// A decoder of untrusted bytes, wrapped for fuzzing.
///
/// The folder `Decoders/` lists each target's decoders; the fuzzer and its tests run them all.
package struct ByteDecoder: Sendable {
    /// What a decoder guarantees about re-encoding a decoded value.
    package enum Form: Sendable {
        /// Decoding and re-encoding gives the input bytes: each value has one encoding.
        case canonical
        /// The first re-encoding may change the bytes, but further round trips do not.
        case settled
        /// Re-encoding is not checked: the value is never encoded, or only by other programs.
        case unwritten
    }

    /// The decoder's unique name: its target, and the type or function that it decodes with.
    package let name: String
    /// What the decoder guarantees about re-encoding a decoded value.
    package let form: Form
    /// Decodes bytes and re-encodes the value; throws if they are refused, and never traps.
    package let rewrite: @Sendable ([UInt8]) throws -> [UInt8]

    /// Wraps an arbitrary decoding closure.
    package init(
        _ name: String, _ form: Form, _ rewrite: @escaping @Sendable ([UInt8]) throws -> [UInt8]
    ) {
        self.name = name
        self.form = form
        self.rewrite = rewrite
    }

    /// Wraps a `WireCodable` type.
    package init<Value: WireCodable & SendableMetatype>(
        _ type: Value.Type, _ form: Form = .canonical
    ) {
        self.init(String(reflecting: type), form) { try Value(decoding: $0).encoded }
    }

    /// Wraps a text parser; invalid UTF-8 is refused before it runs.
    package init(
        text name: String, _ form: Form = .settled,
        _ rewrite: @escaping @Sendable (String) throws -> String?
    ) {
        self.init(name, form) { bytes in
            guard let text = String(validating: bytes, as: UTF8.self),
                let written = try rewrite(text)
            else { throw CodecError.malformed }
            return Array(written.utf8)
        }
    }
}
