import AsyncHTTPClient
package import Console
import ControlAPI
import NIOCore
import NIOHTTP1

/// Offers standard input to a task, and consumes only what its program has read.
///
/// A task that cannot get all of it is canceled. Source: decision 148.
package actor InputOffer {
    /// How an offer has ended.
    package enum Outcome: Equatable, Sendable {
        /// The program has got all that it asked for.
        case served
        /// A node of the last release may have run the task without input.
        case refused
        /// The task was canceled for this cause.
        case broken(String)
    }

    private let task: String
    private let connection: Connection
    private var input: SharedInput
    private var outcome = Outcome.served
    private var attaching: Task<Void, Never>?
    private var sending: Task<Void, Never>?

    private static let pause: Duration = .milliseconds(100)

    /// Prepares the offer to a task that was submitted with `offersInput`.
    package init(_ input: SharedInput, to task: String, _ connection: Connection) {
        self.input = input
        self.task = task
        self.connection = connection
    }

    /// Offers in the background, until `end`.
    package func begin() { attaching = Task { await attach() } }

    /// Stops offering, once the node has said how much the ended program has read.
    package func end() async -> Outcome {
        attaching?.cancel()
        await stopSending()
        // A short task has ended before its node could refuse.
        guard sending == nil, UnreadInput() != nil else { return outcome }
        let versions = ((try? await connection.nodes()) ?? []).compactMap {
            BuildStamp(line: $0.version)
        }
        return versions.contains { $0.isOlder(than: .ownVersion) } ? .refused : outcome
    }

    /// Stays attached to the task's input, through outages and attempts.
    private func attach() async {
        while !Task.isCancelled, outcome == .served {
            do {
                let node = try await connection.pinned()
                _ = try await node.readFrames("\(APIPaths.task(task))/attach", method: .POST) {
                    @Sendable (frames: [ExecSessionFrame]) -> Never? in
                    for frame in frames { await resume(after: frame, on: node) }
                    return nil
                }
            } catch let error as ServerError
                where error.subcode == ErrorBody.noInput || error.status == 400
            {
                guard sending != nil else { return outcome = .refused }
                await giveUp("some of its input was lost when the daemon on its node stopped")
            } catch {
                // The task waits, or its node is away; the reader of its output reports that.
            }
            await stopSending()
            try? await Task.sleep(for: Self.pause)
        }
    }

    private func resume(after frame: ExecSessionFrame, on node: Connection) async {
        guard let session = frame.call, !Task.isCancelled else { return }
        let place = frame.inputAt ?? 0
        guard input.move(to: place) else {
            return await giveUp(
                "it had read from the pipe, which its next attempt cannot get again; with -i, a "
                    + "task is not moved or restarted")
        }
        sending = Task { await send(to: session, on: node) }
    }

    private func send(to session: String, on node: Connection) async {
        do {
            while !Task.isCancelled {
                let (bytes, place) = (try await input.next(), input.place)
                let path = "\(APIPaths.execSession(session))/input?at=\(place)&end=\(bytes.isEmpty)"
                // No cancel may lose the answer, which says what was read.
                let answer = await Task {
                    try? await node.upload(.POST, path, .bytes(ByteBuffer(bytes: bytes)))
                }.value
                let view: InputView? = try? answer?.decoded()
                if view != nil, bytes.isEmpty { return }
                if let taken = view?.taken, taken > place {
                    guard input.move(to: taken) else {
                        return await giveUp("another program reads the same input")
                    }
                } else {
                    try await Task.sleep(for: Self.pause)
                }
            }
        } catch {
            if !(error is CancellationError) { await giveUp("\(error)") }
        }
    }

    private func stopSending() async {
        sending?.cancel()
        await sending?.value
    }

    private func giveUp(_ cause: String) async {
        outcome = .broken(cause)
        while !Task.isCancelled, (try? await connection.cancel(task)) == nil {
            try? await Task.sleep(for: Self.pause)
        }
    }
}
