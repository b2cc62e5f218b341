import Glibc
package import Model

extension Ulimit.Kind {
    /// This process's soft and hard limit for the resource; a forbidden change is ignored.
    package var own: (soft: UInt64, hard: UInt64) {
        get {
            var limit = rlimit()
            getrlimit(__rlimit_resource_t(rawValue), &limit)
            return (UInt64(limit.rlim_cur), UInt64(limit.rlim_max))
        }
        nonmutating set {
            var limit = rlimit(rlim_cur: rlim_t(newValue.soft), rlim_max: rlim_t(newValue.hard))
            setrlimit(__rlimit_resource_t(rawValue), &limit)
        }
    }
}
