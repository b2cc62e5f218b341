package import Model

/// One machine's guard: a process outside the daemon that kills containers when the lease ends.
///
/// Unless the deadline is extended in time, a kernel timer kills the guard, and the guard's
/// containers die with it.
package struct VirtualGuard: Hashable, Sendable {
    /// When the timer kills the guard; `nil` while there is no guard.
    package private(set) var deadline: Instant?
    /// Until when the guard is frozen, in virtual time; its timer keeps running.
    package private(set) var frozenUntil: Int64 = 0
    private var wanted: Instant?

    /// Makes the state of a guard that is not running yet.
    package init() {}

    /// Extends the deadline.
    ///
    /// - Parameters:
    ///   - until: The new deadline, on the machine's clock.
    ///   - now: Virtual time; a frozen guard ignores the request until it resumes.
    package mutating func arm(until: Instant, at now: Int64) {
        wanted = until
        if frozenUntil <= now { deadline = until }
    }

    /// Prepares for a new container, replacing a dead guard.
    ///
    /// - Parameters:
    ///   - local: The machine's clock.
    ///   - now: Virtual time.
    /// - Returns: Whether the guard is responsive and the lease is valid.
    package mutating func isReady(local: Instant, at now: Int64) -> Bool {
        guard frozenUntil <= now, let wanted, wanted > local else { return false }
        deadline = wanted
        return true
    }

    /// Freezes the guard until `end`, in virtual time.
    package mutating func freeze(until end: Int64) { frozenUntil = end }

    /// Resumes the guard, which applies the last deadline sent while it was frozen.
    package mutating func thaw() {
        frozenUntil = 0
        if deadline != nil { deadline = wanted }
    }

    /// Whether the timer has expired.
    package func isDue(local: Instant) -> Bool { deadline.map { $0 <= local } ?? false }

    /// Stops the timer, once the guard has frozen its containers.
    package mutating func disarm() { deadline = nil }

    /// Ends the guard process.
    package mutating func die() {
        deadline = nil
        frozenUntil = 0
    }
}
