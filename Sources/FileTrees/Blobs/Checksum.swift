import Crypto
import Foundation

/// A fast checksum for rechecking verified bytes: ten times the speed of software SHA-256.
///
/// It is GMAC with a fixed key, so it detects corruption, but not forgery.
package struct Checksum {
    /// The checksum of all bytes so far.
    package private(set) var value: UInt64 = 0

    /// Input may be split at multiples of this size without changing the checksum.
    private static let stepSizeBytes = 256 << 10
    private static let key = SymmetricKey(data: [UInt8](repeating: 0, count: 16))
    private static let nonce = try? AES.GCM.Nonce(data: [UInt8](repeating: 0, count: 12))

    /// Starts a checksum over `bytes`.
    package init(_ bytes: ArraySlice<UInt8> = []) { update(bytes) }

    /// Adds bytes.
    package mutating func update(_ bytes: ArraySlice<UInt8>) {
        for start in stride(from: bytes.startIndex, to: bytes.endIndex, by: Self.stepSizeBytes) {
            let box = bytes[start...].prefix(Self.stepSizeBytes).withUnsafeBytes {
                try? AES.GCM.seal(Data(), using: Self.key, nonce: Self.nonce, authenticating: $0)
            }
            guard let box else { preconditionFailure("key and nonce have valid sizes") }
            let tag = box.tag.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
            value = FileStatus.mixed(value ^ tag)
        }
    }
}
