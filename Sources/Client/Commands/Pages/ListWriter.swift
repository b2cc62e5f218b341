import Console
import ControlAPI

/// Streams a long list to standard output, in blocks.
///
/// Its methods throw `ClientExit` if a write fails; the cause is reported when the client exits.
struct ListWriter {
    private let write: ([UInt8]) throws -> Void
    private var block: [UInt8] = []
    private var elementCount = 0

    private static let blockSizeBytes = 32 << 10

    init(write: @escaping ([UInt8]) throws -> Void = { try Output.deliver($0, to: 1) }) {
        self.write = write
    }

    /// Adds a line, with its control characters escaped.
    mutating func line(_ text: String) throws { try add((TerminalText.escaped(text) + "\n").utf8) }

    /// Adds an element to a JSON array, laid out as `json` would lay out the whole array.
    mutating func element(_ value: some Encodable) throws {
        let alone = Array(try JSONText(of: [value]).text.utf8)
        block += (elementCount == 0 ? "[\n" : ",\n").utf8
        elementCount += 1
        try add(alone.dropFirst("[\n".utf8.count).dropLast("\n]".utf8.count))
    }

    /// Closes the JSON array; not called after a failure, so that no parser accepts the incomplete
    /// list.
    mutating func closeArray() throws { try add((elementCount == 0 ? "[\n\n]\n" : "\n]\n").utf8) }

    mutating func flush() throws {
        defer { block.removeAll(keepingCapacity: true) }
        do { try write(block) } catch { throw ClientExit(0) }
    }

    private mutating func add(_ bytes: some Sequence<UInt8>) throws {
        block += bytes
        if block.count >= Self.blockSizeBytes { try flush() }
    }
}
