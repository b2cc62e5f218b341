import AsyncHTTPClient
import ControlAPI
import NIOCore
import NIOHTTP1

extension Connection {
    /// Reads a response with one JSON frame per line, no faster than `take` handles the frames.
    ///
    /// `take` gets all frames that arrived together, or an empty array for a keep-alive.
    ///
    /// - Returns: The first non-`nil` value that `take` returns; `nil` if the response ends first.
    /// - Throws: `Unreachable` when the connection breaks.
    func readFrames<Frame: Decodable, Value>(
        _ path: String, method: HTTPMethod = .GET, _ request: (any Encodable & Sendable)? = nil,
        take: ([Frame]) async throws -> Value?
    ) async throws -> Value? {
        try await readFrames(
            in: stream(path, method: method, request, accept: APIPaths.frames), take: take)
    }

    func readFrames<Frame: Decodable, Value>(
        in body: HTTPClientResponse.Body, take: ([Frame]) async throws -> Value?
    ) async throws -> Value? {
        var lines = FrameLines<Frame>()
        do {
            for try await bytes in body {
                let frames = try lines.take(bytes.readableBytesView)
                if let value = try await take(frames) { return value }
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: name, error)
        }
        return nil
    }

    /// The error for a stream that ended before its last frame.
    var earlyEnd: Unreachable { Unreachable(node: name, HTTPClientError.remoteConnectionClosed) }
}
