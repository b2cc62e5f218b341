import AsyncHTTPClient
import ControlAPI
import NIOCore

/// Server-sent events; the node is read no faster than they are taken.
struct EventData: AsyncSequence, AsyncIteratorProtocol {
    private var body: HTTPClientResponse.Body.AsyncIterator
    /// How people would name the node.
    private let node: String
    private var lines = EventLines()
    /// What has come and was not taken yet, the next one last.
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
