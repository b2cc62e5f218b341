import Cluster
import ControlAPI
import Hummingbird
import Runner

/// Answers a pull with its progress; a client that leaves cancels the pull.
struct PullStream: Sendable {
    /// Pulls the image and tells the cluster.
    let pull: @Sendable (PullMonitor) async throws -> ImageView

    var response: Response {
        ProgressStream<PullFrame>(
            interval: .seconds(1),
            work: { report in
                let monitor = PullMonitor { report(PullStream.frame(of: $0)) }
                return await withTaskCancellationHandler {
                    await outcome(monitor)
                } onCancel: {
                    monitor.cancel()
                }
            }
        ).response
    }

    private func outcome(_ monitor: PullMonitor) async -> PullFrame {
        do {
            return PullFrame(image: try await pull(monitor))
        } catch {
            let refusal = Refusal(ending: error)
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
