import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import NIOCore

/// Gathers the frames of a streamed reply, one JSON object a line, for one write.
struct JSONLines {
    private var buffer = ByteBuffer()
    private let encoder = JSONEncoder()

    init() {
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    }

    mutating func add(_ frame: some Encodable) throws {
        buffer.writeBytes(try encoder.encode(frame))
        buffer.writeString("\n")
    }

    /// Takes what was added; an empty line if nothing was, which shows whether anybody still listens.
    mutating func take() -> ByteBuffer {
        defer { buffer = ByteBuffer() }
        return buffer.readableBytes > 0 ? buffer : ByteBuffer(string: "\n")
    }
}

extension Response {
    /// Sends a piece of a reply, and returns once the client has room for more.
    typealias Write = (ByteBuffer) async throws -> Void

    /// A reply that `body` writes piece by piece; if it throws, the connection breaks.
    init(isFramed: Bool = true, streaming body: @escaping @Sendable (Write) async throws -> Void) {
        self.init(
            status: .ok,
            headers: [.contentType: isFramed ? APIPaths.frames : "application/octet-stream"],
            body: ResponseBody { writer in
                try await body { try await writer.write($0) }
                try await writer.finish(nil)
            })
    }
}

extension Request {
    /// Whether the client asks for one JSON object a line.
    var acceptsFrames: Bool { headers[.accept]?.contains(APIPaths.frames) == true }
}
