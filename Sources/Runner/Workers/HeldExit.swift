import CShims
import Foundation
import Glibc
import Synchronization

/// Keeps the exit of a container's process from its parent, until it is released.
///
/// A thread traces the process, because the kernel tells a tracer of an exit first. The hold ends with
/// that thread, and so with the daemon. A process that cannot be traced is only watched.
final class HeldExit: Sendable {
    /// How far the process gets.
    enum Point {
        /// It keeps its files and its terminal, so its children get neither SIGPIPE nor SIGHUP.
        case beforeCleanup
        /// It is gone but for its exit code.
        case afterCleanup
    }

    private enum State {
        case traced, untraced
        case exited(Int32)
    }

    private let process: pid_t
    private let state = Mutex(State.untraced)
    private let released = DispatchSemaphore(value: 0)

    /// Returns when the hold is in place; without a point there is none.
    ///
    /// `didExit` gets the exit code.
    init(
        of process: pid_t, at point: Point?, didExit: @escaping @Sendable (Int32) -> Void = { _ in }
    ) {
        self.process = process
        guard let point else { return }
        let isTried = DispatchSemaphore(value: 0)
        Thread.detachNewThread { [self] in
            let isTraced = magpie_trace(process, point == .beforeCleanup ? 1 : 0) == 0
            if isTraced { state.withLock { $0 = .traced } }
            isTried.signal()
            guard isTraced else { return }
            let code = magpie_await_traced_exit(process)
            if code >= 0 { didExit(code) }
            state.withLock { $0 = code < 0 ? .untraced : .exited(code) }
            released.wait()
        }
        isTried.wait()
    }

    /// Lets the parent learn of the exit, now or when it comes.
    func release() { released.signal() }

    var hasEnded: Bool {
        switch state.withLock({ $0 }) {
        case .traced: false
        case .untraced: !ContainerProcess.isRunning(process)
        case .exited: true
        }
    }

    /// Whether it is known to have exited with 0.
    var hasSucceeded: Bool { if case .exited(0) = state.withLock({ $0 }) { true } else { false } }
}
