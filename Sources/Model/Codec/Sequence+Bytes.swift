extension Sequence<UInt8> {
    /// Two lower-case hexadecimal digits for each byte.
    public var hexadecimal: String {
        map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    /// The 64-bit FNV-1a hash, which detects accidental changes but is not cryptographic.
    ///
    /// Pass the hash of earlier bytes to continue it. Stored data depends on the result.
    @inlinable
    public func fnv1a(after hash: UInt64 = 0xCBF2_9CE4_8422_2325) -> UInt64 {
        reduce(hash) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
    }
}
