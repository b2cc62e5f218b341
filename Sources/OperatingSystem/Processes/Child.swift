import Glibc

/// A child process; its owner must reap it once, on a thread that may block.
package struct Child: Sendable {
    /// The process ID, which is not reused until the child has been waited for.
    package let id: Int32

    /// Whether the child has exited, without reaping it; blocks if `waits`.
    package func hasEnded(waits: Bool = false) -> Bool {
        var end = siginfo_t()
        while waitid(P_PID, id_t(id), &end, WEXITED | WNOWAIT | (waits ? 0 : WNOHANG)) < 0 {
            guard errno == EINTR else { return true }
        }
        return end.si_signo != 0
    }

    /// Waits for the child to exit.
    @discardableResult
    package func wait() -> ProcessEnd {
        var status: Int32 = 0
        while waitpid(id, &status, 0) < 0 {
            guard errno == EINTR else { return ProcessEnd(code: 255) }
        }
        return ProcessEnd(status: status)
    }

    /// Waits for the child to exit; at the deadline, kills its group and returns `nil`.
    package func wait(until deadline: ContinuousClock.Instant) -> ProcessEnd? {
        guard Descriptor(process: id)?.awaitInput(until: deadline) == false else { return wait() }
        stopGroup()
        return nil
    }

    /// Signals the child, and waits for it to exit.
    @discardableResult
    package func stop(with signal: Int32 = SIGKILL) -> ProcessEnd {
        kill(id, signal)
        return wait()
    }

    /// Kills the child, and its process group if it leads one; waits for it to exit.
    @discardableResult
    package func stopGroup() -> ProcessEnd {
        kill(-id, SIGKILL)
        return stop()
    }
}

/// How a process has ended.
package struct ProcessEnd: Equatable, Sendable {
    /// The raw status from `waitpid`.
    package let status: Int32

    /// Wraps a `waitpid` status.
    package init(status: Int32) { self.status = status }
    /// Makes the status of a normal exit with this code.
    package init(code: Int32) { status = code << 8 }

    /// The signal that killed the process, if any.
    package var signal: Int32? { status & 0x7F == 0 ? nil : status & 0x7F }
    /// The exit code, as a shell gives it.
    package var code: Int32 { signal.map { 128 + $0 } ?? status >> 8 & 0xFF }
}
