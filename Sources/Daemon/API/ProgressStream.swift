import Cluster
import Hummingbird

/// Streams a long request's progress as JSON lines; a client's disconnect cancels the work.
struct ProgressStream<Frame: Encodable & Sendable>: Sendable {
    /// How often `poll` is called.
    let interval: Duration
    /// The progress so far; `nil` writes an empty line, to detect a disconnected client.
    var poll: @Sendable () async -> Frame? = { nil }
    /// Does the work, which may report frames of its own, and returns the last frame.
    let work: @Sendable (_ report: @escaping @Sendable (Frame) -> Void) async -> Frame

    /// The most frames buffered for a slow reader; the oldest are dropped first.
    private static var framesMax: Int { 64 }

    var response: Response { Response { try await send($0) } }

    private func send(_ write: Response.Write) async throws {
        let (frames, queue) = AsyncStream<(frame: Frame?, isLast: Bool)>.makeStream(
            bufferingPolicy: .bufferingNewest(Self.framesMax))
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask {
                queue.yield((await work { queue.yield(($0, false)) }, true))
                queue.finish()
            }
            group.addTask {
                repeat {
                    queue.yield((await poll(), false))
                } while (try? await Task.sleep(for: interval)) != nil
            }
            for await (frame, isLast) in frames {
                try await write(
                    try frame.map { try ByteBuffer(json: $0) } ?? ByteBuffer(string: "\n"))
                if isLast { break }
            }
        }
    }
}

extension Refusal {
    /// The refusal for an error that ends a request after its response has begun.
    init(ending error: any Error) {
        self =
            error as? Refusal
            ?? Refusal(.unavailable, "this node is shutting down; use another node")
    }
}
