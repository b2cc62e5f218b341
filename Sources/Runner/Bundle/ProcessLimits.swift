import Glibc
import Model

/// Which `--ulimit` values a task can have: those up to the daemon's own hard limits.
package enum ProcessLimits {
    /// Lifts the hard limit on locked memory if the daemon may; tasks inherit it.
    ///
    /// Locked pages count towards a task's memory, so this takes nothing from its neighbours. Other
    /// limits, such as those on priorities, would; they are the operator's to raise.
    package static func allowLockedMemory() {
        guard var limit = own(.memlock) else { return }
        limit.rlim_max = .max
        _ = setrlimit(resource(.memlock), &limit)
    }

    /// - Throws: `RunnerError` that names the highest value, and how the operator raises it.
    static func check(_ limit: Ulimit) throws(RunnerError) {
        let name = limit.kind.name
        guard limit.soft <= limit.hard else {
            throw RunnerError("ulimit \(name): the soft limit must not be above the hard one")
        }
        let highest = UInt64(own(limit.kind)?.rlim_max ?? 0)
        guard limit.hard > highest else { return }
        // The kernel has no unlimited number of files.
        let isPossible = limit.kind != .nofile || limit.hard != .max
        let remedy =
            ", or raise the daemon's hard limit (systemd: Limit\(name.uppercased())=) and restart it"
        throw RunnerError(
            "ulimit \(name) is too high for this node; use at most --ulimit \(name)=\(highest)"
                + (isPossible ? remedy : ""))
    }

    private static func own(_ kind: Ulimit.Kind) -> rlimit? {
        var limit = rlimit()
        return getrlimit(resource(kind), &limit) == 0 ? limit : nil
    }

    private static func resource(_ kind: Ulimit.Kind) -> __rlimit_resource_t {
        __rlimit_resource_t(UInt32(kind.rawValue))
    }
}
