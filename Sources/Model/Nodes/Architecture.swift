/// A CPU architecture that nodes may have.
package enum Architecture: UInt8, CaseIterable, Sendable, CustomStringConvertible {
    case amd64, arm64

    #if arch(arm64)
        /// The architecture of this program.
        package static let current = arm64
    #else
        /// The architecture of this program.
        package static let current = amd64
    #endif

    /// How many of a file's first bytes `init(elfHead:)` needs.
    package static let elfHeadSizeBytes = 20

    /// The name as `uname -m` prints it.
    package var description: String { self == .amd64 ? "x86_64" : "aarch64" }

    /// The name in an image's platform.
    package var imageName: String { self == .amd64 ? "amd64" : "arm64" }

    /// Reads either name.
    package init?(_ name: some StringProtocol) {
        guard
            let match = Self.allCases.first(where: {
                $0.description == name || $0.imageName == name
            })
        else { return nil }
        self = match
    }

    /// The architecture that runs an ELF file, by its first bytes; `nil` for any other file.
    ///
    /// Source: elf(5), `e_machine`. 32-bit ARM is left out: it is mostly firmware, and recent
    /// servers cannot run it.
    package init?(elfHead head: [UInt8]) {
        guard head.count >= Self.elfHeadSizeBytes, head.starts(with: [0x7F] + "ELF".utf8)
        else { return nil }
        switch (head[18], head[19]) {
        case (62, 0), (3, 0): self = .amd64
        case (183, 0): self = .arm64
        default: return nil
        }
    }
}

extension Architecture: WireCodable {
    package func encode(into writer: inout ByteWriter) { writer.byte(rawValue) }

    /// Decodes a known architecture.
    package init(from reader: inout ByteReader) throws(CodecError) {
        guard let known = Self(rawValue: try reader.byte()) else { throw .malformed }
        self = known
    }
}
