import FileTrees
import Glibc
import Model

/// Writes the list of array members for `magpie-chunk`; `Sources/Chunk/members.c` reads it.
struct MemberFile {
    /// Yields each array member's index, and its entry if the array has entries.
    typealias Members = ((UInt32, [UInt8]?) throws -> Void) throws -> Void

    let chunk: ChunkSpec
    let stopSignal: Int32
    let grace: Duration
    /// The container folder in which to detect array members overwriting each other's files.
    var workFolder: String?
    /// The patterns of `--download`.
    var downloads: [String] = []
    var hasIndexArgument = false
    var template: MemberTemplate?

    private static let bufferSizeBytes = 256 << 10

    /// Writes the file in batches, readable by every user of the container.
    func write(to path: String, members: Members) throws {
        let file = try Files.open(path, O_WRONLY | O_CREAT | O_TRUNC, to: "write")
        guard fchmod(file.number, 0o444) == 0 else { throw Files.failure("set the mode of", path) }
        var buffer = Array(header.map { "\($0)\0" }.joined().utf8)
        if workFolder != nil || template != nil {
            let fields = [workFolder ?? "", "\(downloads.count)"] + downloads.map(Self.widened)
            buffer += fields.map { "\($0)\0" }.joined().utf8
        }
        try members { index, entry in
            buffer += "\(index)\0".utf8
            if let entry { buffer += entry + [0] }
            if let edits = try template?.edits(of: index, entry: entry) {
                buffer += "\(edits.words.count)\0".utf8
                for (position, text) in edits.words { buffer += "\(position)\0".utf8 + text + [0] }
                for field in ["\(edits.settings.count)"] + edits.settings {
                    buffer += "\(field)\0".utf8
                }
            }
            guard buffer.count >= Self.bufferSizeBytes else { return }
            guard file.write(buffer) else { throw Files.failure("write", path) }
            buffer.removeAll(keepingCapacity: true)
        }
        guard file.write(buffer) else { throw Files.failure("write", path) }
    }

    /// Converts a glob to a broader one that uses only `*`, which here matches any bytes.
    private static func widened(_ pattern: String) -> String {
        guard let path = try? TreePath(pattern), !path.isRoot else { return "*" }
        let text = path.description.replacing("**/", with: "*").replacing("?", with: "*")
        let start = String(text.prefix { $0 != "[" && $0 != "\\" })
        return start == text ? text : start + "*"
    }

    private var header: [Int64] {
        // 0 stands for no timeout.
        let timeout = chunk.memberTimeout.map { max($0.nanoseconds / 1_000_000, 1) } ?? 0
        let version: Int64 = template != nil ? 4 : workFolder == nil ? 1 : 3
        let argument: Int64 = chunk.entries != nil ? 1 : hasIndexArgument ? 2 : 0
        return [
            version, Int64(chunk.indices.count), argument,
            Int64(stopSignal), timeout, max(grace.nanoseconds / 1_000_000, 0),
        ]
    }
}
