import Model

/// Which `--ulimit` values a task can have: those up to the daemon's own hard limits.
package enum ProcessLimits {
    /// Lifts the hard limit on locked memory if the daemon is permitted to; tasks inherit the
    /// limit.
    ///
    /// This is safe, since locked pages count towards a task's memory. Other limits, such as
    /// priorities, affect other tasks, so the operator must raise them.
    package static func allowLockedMemory() { Ulimit.Kind.memlock.own.hard = .max }

    /// Throws if `limit` is too high; the error states the node's maximum and how to raise that.
    static func check(_ limit: Ulimit) throws(RunnerError) {
        let name = limit.kind.name
        guard limit.soft <= limit.hard else {
            throw RunnerError("ulimit \(name): the soft limit must not be above the hard one")
        }
        let highest = limit.kind.own.hard
        guard limit.hard > highest else { return }
        // The kernel does not allow an unlimited `nofile`.
        let isPossible = limit.kind != .nofile || limit.hard != .max
        let remedy =
            ", or raise the daemon's hard limit (systemd: Limit\(name.uppercased())=) and restart it"
        throw RunnerError(
            "ulimit \(name) is too high for this node; use at most --ulimit \(name)=\(highest)"
                + (isPossible ? remedy : ""))
    }

}
