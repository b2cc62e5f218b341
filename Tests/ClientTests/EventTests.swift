import AsyncHTTPClient
import NIOCore
import Synchronization
import Testing

@testable import Client

/// Events of a node that is quicker than whoever reads them.
@Suite(.timeLimit(.minutes(5))) struct EventTests {
    /// Two events at a time, as often as somebody asks for them.
    private final class Endless: AsyncSequence, Sendable {
        let count = Mutex(0)

        struct Iterator: AsyncIteratorProtocol {
            let source: Endless

            func next() async throws -> ByteBuffer? {
                source.count.withLock { $0 += 1 }
                return ByteBuffer(string: "event: task\ndata: 1\n\n: \n\ndata: 2\n\n")
            }
        }

        func makeAsyncIterator() -> Iterator { Iterator(source: self) }
    }

    @Test func `events are read no faster than they are taken`() async throws {
        let source = Endless()
        let body = HTTPClientResponse.Body.stream(source)
        var events = EventData(body: body, node: "n").makeAsyncIterator()
        var taken: [String] = []
        for _ in 0..<3 {
            guard let event = try await events.next() else { break }
            taken.append(String(decoding: event, as: UTF8.self))
        }
        #expect(taken == ["1", "2", "1"])
        #expect(source.count.withLock { $0 } == 2)
    }
}
