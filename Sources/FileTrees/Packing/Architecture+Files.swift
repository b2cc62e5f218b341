import Model
import OperatingSystem

extension Architecture {
    /// The extensions of libraries and object files, which need not be executable.
    private static let compiledExtensions: Set<Substring> = ["so", "o", "a", "node"]
    /// How many members of a static library are tried; its symbols and long names come first.
    private static let archiveMemberCountMax = 3

    /// The architecture of a program, a library or an object file; `nil` for any other file.
    ///
    /// It calls `open` only if the name or the mode fits such a file.
    init?(ofFile name: [UInt8], mode: some BinaryInteger, open: () -> Descriptor?) {
        let extensions = String(decoding: name, as: UTF8.self).split(separator: ".").dropFirst()
        guard mode & 0o111 != 0 || !Self.compiledExtensions.isDisjoint(with: extensions),
            let file = open(), let head = file.read(count: Self.elfHeadSizeBytes, at: 0),
            let found = head.starts(with: "!<arch>\n".utf8)
                ? Self(ofArchive: file) : Self(elfHead: head)
        else { return nil }
        self = found
    }

    /// Reads a static library, whose members have headers of 60 bytes with a size at 48; see ar(5).
    private init?(ofArchive file: Descriptor) {
        var offset = 8
        for _ in 0..<Self.archiveMemberCountMax {
            guard let bytes = file.read(count: 60 + Self.elfHeadSizeBytes, at: offset),
                bytes.count > 60,
                let size = UInt32(
                    String(decoding: bytes[48..<58].prefix { $0 != 32 }, as: UTF8.self))
            else { break }
            if let found = Self(elfHead: Array(bytes[60...])) {
                self = found
                return
            }
            offset += 60 + Int(size) + Int(size % 2)
        }
        return nil
    }
}
