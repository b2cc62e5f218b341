import Glibc

/// A process that this one has started; its owner waits for it once, on a thread that may block.
package struct Child: Sendable {
    /// Its process ID, which nobody else gets until it has been waited for.
    package let id: Int32

    /// Whether it has ended, or with `waits` comes to its end; it must still be waited for.
    package func hasEnded(waits: Bool = false) -> Bool {
        var end = siginfo_t()
        while waitid(P_PID, id_t(id), &end, WEXITED | WNOWAIT | (waits ? 0 : WNOHANG)) < 0 {
            guard errno == EINTR else { return true }
        }
        return end.si_signo != 0
    }

    /// Waits for its end.
    @discardableResult
    package func wait() -> ProcessEnd {
        var status: Int32 = 0
        while waitpid(id, &status, 0) < 0 {
            guard errno == EINTR else { return ProcessEnd(code: 255) }
        }
        return ProcessEnd(status: status)
    }

    /// Waits for its end; at the deadline it is stopped with its group, and the result is `nil`.
    package func wait(until deadline: ContinuousClock.Instant) -> ProcessEnd? {
        guard Descriptor(process: id)?.awaitInput(until: deadline) == false else { return wait() }
        stopGroup()
        return nil
    }

    /// Sends it a signal, and waits for its end.
    @discardableResult
    package func stop(with signal: Int32 = SIGKILL) -> ProcessEnd {
        kill(id, signal)
        return wait()
    }

    /// Kills it, and the process group if it leads one; waits for its end.
    @discardableResult
    package func stopGroup() -> ProcessEnd {
        kill(-id, SIGKILL)
        return stop()
    }
}

/// How a process has ended.
package struct ProcessEnd: Equatable, Sendable {
    /// As `waitpid` tells it.
    package let status: Int32

    /// Takes what `waitpid` has told.
    package init(status: Int32) { self.status = status }
    /// Stands for an exit with this code.
    package init(code: Int32) { status = code << 8 }

    /// The signal that has ended it, if one has.
    package var signal: Int32? { status & 0x7F == 0 ? nil : status & 0x7F }
    /// The exit code, as a shell gives it.
    package var code: Int32 { signal.map { 128 + $0 } ?? status >> 8 & 0xFF }
}
