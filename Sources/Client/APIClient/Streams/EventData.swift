import AsyncHTTPClient
import ControlAPI
import NIOCore

/// A stream of server-sent events, read no faster than they are consumed.
struct EventData: AsyncSequence, AsyncIteratorProtocol {
    private var body: HTTPClientResponse.Body.AsyncIterator
    private let node: String
    private var lines = EventLines()
    /// The buffered events, in reverse order.
    private var waiting: [StreamEvent] = []

    /// The ID to resume after, once `next` has thrown or returned `nil`.
    var lastID: String? { lines.lastID }

    init(body: HTTPClientResponse.Body, node: String) {
        (self.body, self.node) = (body.makeAsyncIterator(), node)
    }

    func makeAsyncIterator() -> EventData { self }

    /// - Throws: `Unreachable` when the connection breaks.
    mutating func next() async throws -> StreamEvent? {
        do {
            while waiting.isEmpty {
                guard let chunk = try await body.next() else { return nil }
                waiting = try lines.take(chunk.readableBytesView).reversed()
            }
        } catch {
            throw Unreachable(node: node, error)
        }
        return waiting.popLast()
    }
}
