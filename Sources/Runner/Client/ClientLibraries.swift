import Foundation

/// The libraries and glibc versions that an image must have to run the node's `client` program.
///
/// Without this check, the dynamic loader would report a missing library only at first use, and
/// would not mention the client.
struct ClientLibraries {
    private let names: [String]
    private let versions: [String]

    /// The read limit for a library, the loader's cache, or a section of the client binary.
    private static let readSizeBytesMax = 4 << 20
    /// The directories that a loader without a cache searches.
    private static let folders = ["/lib", "/usr/lib"].flatMap {
        [$0, "\($0)64", "\($0)/x86_64-linux-gnu", "\($0)/aarch64-linux-gnu"]
    }
    /// The ELF constants `SHT_DYNAMIC` and `DT_NEEDED`.
    private static let (dynamicSection, neededTag): (UInt64, UInt64) = (6, 1)

    /// Reads the dynamic section of a 64-bit program; `nil` if it has none.
    ///
    /// Source: elf(5).
    init?(of program: String) {
        guard let file = Descriptor(path: program) else { return nil }
        func bytes(at offset: UInt64, _ count: UInt64) -> [UInt8] {
            let limit = min(Int(clamping: count), Self.readSizeBytesMax)
            return file.read(offset: offset, limit: limit) ?? []
        }
        func number(at offset: UInt64, size: UInt64 = 8) -> UInt64 {
            bytes(at: offset, size).reversed().reduce(0) { $0 << 8 | UInt64($1) }
        }
        let table = number(at: 40)
        let headers = (0..<number(at: 60, size: 2)).map { table &+ $0 * 64 }
        guard
            let own = headers.first(where: { number(at: $0 &+ 4, size: 4) == Self.dynamicSection })
        else { return nil }
        let linked = table &+ number(at: own &+ 40, size: 4) * 64
        let text = bytes(at: number(at: linked &+ 24), number(at: linked &+ 32))
        names = sequence(first: number(at: own &+ 24)) { $0 &+ 16 }
            .prefix { number(at: $0) != 0 }.filter { number(at: $0) == Self.neededTag }
            .map { text.dropFirst(Int(clamping: number(at: $0 &+ 8))).prefix { $0 != 0 } }
            .map { String(decoding: $0, as: UTF8.self) }
        versions = Self.strings(in: text).filter { $0.hasPrefix("GLIBC_") }
    }

    /// Describes a library or glibc version that the client needs and the container lacks; `nil` if
    /// nothing seems to be missing.
    func problem(in tree: RootTree, environment: [String]) -> String? {
        let setting = "LD_LIBRARY_PATH="
        let given = environment.last { $0.hasPrefix(setting) }?.dropFirst(setting.count) ?? ""
        let folders = given.split(separator: ":").map(String.init) + Self.folders
        lazy var cached = Self.strings(
            in: tree.read("/etc/ld.so.cache", limit: Self.readSizeBytesMax) ?? [])
        func read(_ path: String) -> [UInt8]? { tree.read(path, limit: Self.readSizeBytesMax) }
        var missing = versions
        for name in names {
            guard
                let path = folders.map({ "\($0)/\(name)" }).first(where: { tree.entry($0) != nil })
                    ?? cached.first(where: { $0.hasSuffix("/\(name)") }),
                let library = read(path).map({ Data($0) })
            else { return "client: its library \(name) is not in the container" }
            missing.removeAll { library.range(of: Data("\($0)\0".utf8)) != nil }
        }
        return missing.last.map { "client: the container's glibc is too old: it lacks \($0)" }
    }

    private static func strings(in bytes: [UInt8]) -> [String] {
        bytes.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
    }
}
