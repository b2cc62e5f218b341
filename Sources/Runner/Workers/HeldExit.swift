import CShims
import Foundation
import Glibc
import Synchronization

/// Hides the exit of a container's process from its parent until `release`.
///
/// A thread ptraces the process, because the kernel notifies a tracer first. The hold ends if the
/// thread or the daemon exits. A process that cannot be traced is only polled.
final class HeldExit: Sendable {
    /// The stage of its exit at which the process is held.
    enum Point {
        /// The exiting process still has its files and terminal open, so its children get no
        /// SIGPIPE or SIGHUP.
        case beforeCleanup
        /// The process has released its files and is a zombie.
        case afterCleanup
    }

    private enum State {
        case traced, untraced
        case exited(Int32)
    }

    private let process: pid_t
    private let state = Mutex(State.untraced)
    private let released = DispatchSemaphore(value: 0)

    /// Starts delaying the exit of `process` at `point`, and returns once that is in effect.
    ///
    /// With a `nil` point, the exit is not delayed. `didExit` gets the exit code.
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

    /// Lets the parent process learn of the exit, now or when it happens.
    func release() { released.signal() }

    var hasEnded: Bool {
        switch state.withLock({ $0 }) {
        case .traced: false
        case .untraced: !ContainerProcess.isRunning(process)
        case .exited: true
        }
    }

    /// Whether the process is known to have exited with 0.
    var hasSucceeded: Bool { if case .exited(0) = state.withLock({ $0 }) { true } else { false } }
}
