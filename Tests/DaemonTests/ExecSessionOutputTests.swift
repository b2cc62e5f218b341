import ControlAPI
import Foundation
import Model
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import Daemon

/// Exec session output to slow clients.
@Suite(.sharesCore, .timeLimit(.minutes(30)))
struct ExecSessionOutputTests {
    @Test func `a session is kept alive while its client reads nothing`() async throws {
        let sent = (0..<3 * ExecSessionCommand.chunkSizeBytesMax).map {
            UInt8(truncatingIfNeeded: $0 / 251)
        }
        let program = Mutex(ExecOutputBuffer())
        program.withLock { $0.append(sent, of: .stdout) }
        let (questions, asked) = AsyncStream<ExecSessionCommand>.makeStream()
        var question = questions.makeAsyncIterator()
        var lines = FrameLines<ExecSessionFrame>()
        var frames: [ExecSessionFrame] = []
        try await ExecController.passOutput(presenceInterval: .zero) { command in
            asked.yield(command)
            guard case .read(let place, _) = command,
                let (runs, next) = program.withLock({ $0.read(from: place) })
            else { return .refused(.invalid, "\(command)") }
            return .output(runs, next: next, end: next == sent.count ? .exited(7) : nil)
        } write: { bytes in
            // Block until three keep-alives have been sent to the task's node.
            var signs = 0
            while signs < 3, let command = await question.next() {
                if case .read(_, waitAtMost: .zero) = command { signs += 1 }
            }
            #expect(signs == 3)
            frames += try lines.take(bytes.readableBytesView)
        }
        let isWhole = frames.compactMap(\.data).flatMap { Array($0) } == sent
        #expect(isWhole)
        #expect(frames.last?.exitCode == 7)
    }
}
