import ControlAPI
import Foundation
import Hummingbird

extension ByteBuffer {
    private static let encoder = {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return encoder
    }()

    /// A value as JSON, with a trailing newline for readability.
    init(json value: some Encodable) throws {
        self.init()
        try write(json: value)
    }

    mutating func write(json value: some Encodable, ending: String = "\n") throws {
        writeBytes(try Self.encoder.encode(value))
        writeString(ending)
    }

    /// Removes and returns the buffered bytes; if there are none, returns a newline, so that the
    /// write still detects a disconnected client.
    mutating func takeLines() -> ByteBuffer {
        defer { self = ByteBuffer() }
        return readableBytes > 0 ? self : ByteBuffer(string: "\n")
    }
}

extension Response {
    typealias Status = HTTPResponse.Status
    /// Sends part of a reply, with backpressure.
    typealias Write = (ByteBuffer) async throws -> Void

    /// The answer to a request that has nothing to report.
    static var accepted: Response { Response(ByteBuffer(string: "{}\n"), status: .accepted) }

    static func json(_ value: some Encodable, status: Status = .ok) throws -> Response {
        Response(try ByteBuffer(json: value), status: status)
    }

    init(_ body: ByteBuffer, type: String = "application/json", status: Status = .ok) {
        self.init(
            status: status, headers: [.contentType: type], body: ResponseBody(byteBuffer: body))
    }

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
    /// Whether the client accepts JSON lines.
    var acceptsFrames: Bool { headers[.accept]?.contains(APIPaths.frames) == true }
}
