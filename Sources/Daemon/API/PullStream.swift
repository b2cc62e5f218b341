import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import Runner

/// Answers a pull with its progress, one frame a line; a client that leaves cancels the pull.
struct PullStream: Sendable {
    /// Pulls the image and tells the cluster.
    let pull: @Sendable (PullMonitor) async throws -> ImageView

    /// How many frames wait for a slow reader; the oldest are dropped, so never the last one.
    private static let framesMax = 64
    /// How often an empty line is written: only a write shows that the client has left.
    private static let pulse: Duration = .seconds(1)

    var response: Response {
        Response(
            status: .ok, headers: [.contentType: APIPaths.frames],
            body: ResponseBody { writer in
                try await write(to: &writer)
                try await writer.finish(nil)
            })
    }

    private func write(to writer: inout any ResponseBodyWriter) async throws {
        let (frames, queue) = AsyncStream<PullFrame?>.makeStream(
            bufferingPolicy: .bufferingNewest(PullStream.framesMax))
        let monitor = PullMonitor { queue.yield(PullStream.frame(of: $0)) }
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer {
                monitor.cancel()
                group.cancelAll()
            }
            group.addTask {
                queue.yield(await outcome(monitor))
                queue.finish()
            }
            group.addTask {
                repeat { queue.yield(nil) } while (try? await Task.sleep(for: Self.pulse)) != nil
            }
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            for await frame in frames {
                var line = ByteBuffer(bytes: try frame.map { try encoder.encode($0) } ?? Data())
                line.writeString("\n")
                try await writer.write(line)
            }
        }
    }

    private func outcome(_ monitor: PullMonitor) async -> PullFrame {
        do {
            return PullFrame(image: try await pull(monitor))
        } catch {
            let refusal =
                error as? Refusal
                ?? Refusal(.unavailable, "this node is shutting down; use another node")
            let body = ErrorBody(
                code: APIMiddleware.word(for: refusal.code), message: refusal.message)
            return PullFrame(error: body.error)
        }
    }

    private static func frame(of event: PullMonitor.Event) -> PullFrame {
        switch event {
        case .progress(let done, let total): PullFrame(bytes: done, total: total)
        case .retry(let number, let count, let cause):
            PullFrame(notice: "\(cause); retry \(number) of \(count)")
        }
    }
}
