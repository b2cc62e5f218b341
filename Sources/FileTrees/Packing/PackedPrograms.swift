import Glibc
import OperatingSystem

/// Tells whether an archive or a package may hold compiled programs, without unpacking it.
enum PackedPrograms {
    /// The extensions of the archives that are not searched.
    private static let closedExtensions: Set<Substring> = [
        "tar", "tgz", "tbz", "tbz2", "txz", "tzst", "zip", "7z", "rar", "deb", "rpm", "conda",
        "egg", "pex", "pyz", "gem", "nupkg", "sif", "simg", "sqsh", "squashfs",
    ]
    private static let javaExtensions: Set<Substring> = ["jar", "war", "ear"]
    /// The words in a member's path that stand for native code, or for another archive.
    private static let nativeWords = closedExtensions.union(javaExtensions).union([
        "so", "exe", "whl", "bin", "linux", "linux64", "x86", "x64", "amd64", "aarch64", "arm64",
    ])
    /// The largest list of members that is read, in bytes.
    private static let directorySizeBytesMax = 16 << 20
    /// The size of the record that ends a ZIP file without a comment.
    private static let endSizeBytes = 22

    /// Whether the file with this name may hold programs; it opens only Java archives.
    static func mayBe(in name: String, open: () -> Descriptor?) -> Bool {
        let extensions = name.split(separator: ".").dropFirst()
        guard let last = extensions.last else { return false }
        // A wheel's name ends in its platform (PEP 427).
        if last == "whl" { return !name.hasSuffix("-any.whl") }
        if javaExtensions.contains(last) { return open().map(isPureJava) != true }
        return !closedExtensions.isDisjoint(with: extensions)
    }

    /// Whether a ZIP file's list of members is readable, and names nothing native.
    ///
    /// Source: PKWARE's APPNOTE.TXT, sections 4.3.12 and 4.3.16.
    private static func isPureJava(_ file: Descriptor) -> Bool {
        guard let size = file.rawStatus.map({ Int($0.st_size) }), size >= endSizeBytes,
            let end = file.read(count: endSizeBytes, at: size - endSizeBytes),
            end.count == endSizeBytes, end.starts(with: [0x50, 0x4B, 5, 6]),
            case let length = number(end[12..<16]),
            length <= min(directorySizeBytesMax, size - endSizeBytes),
            let directory = file.read(count: length, at: size - endSizeBytes - length)
        else { return false }
        var rest = directory[...]
        while !rest.isEmpty {
            let head = Array(rest.prefix(46))
            guard head.count == 46, head.starts(with: [0x50, 0x4B, 1, 2]) else { return false }
            let path = rest.dropFirst(head.count).prefix(number(head[28..<30]))
            if isNative(String(decoding: path, as: UTF8.self)) { return false }
            rest = rest.dropFirst(
                head.count + path.count + number(head[30..<32]) + number(head[32..<34]))
        }
        return true
    }

    private static func isNative(_ path: String) -> Bool {
        guard !path.hasSuffix(".class"), !path.hasSuffix("/") else { return false }
        return !nativeWords.isDisjoint(with: path.lowercased().split { "/.-_".contains($0) })
    }

    private static func number(_ littleEndian: ArraySlice<UInt8>) -> Int {
        littleEndian.reversed().reduce(0) { $0 << 8 | Int($1) }
    }
}
