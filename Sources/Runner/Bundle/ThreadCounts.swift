import Model

/// The variables that size libraries' thread pools by a task's `--cpus`, not by the node's cores.
enum ThreadCounts {
    /// Lists, in a container's configuration, the variables that `settings(for:)` has set.
    static let annotation = "magpie.threads"

    private static let openMP = "OMP_NUM_THREADS"
    /// Of libraries that read OpenMP's variable when they lack their own.
    private static let followers = [
        "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "BLIS_NUM_THREADS", "NUMEXPR_NUM_THREADS",
    ]
    private static let others = [
        "NUMBA_NUM_THREADS", "RAYON_NUM_THREADS", "POLARS_MAX_THREADS", "GOMAXPROCS",
        coreCount,
    ]
    /// By this one, torchrun counts the cores.
    private static let coreCount = "PYTHON_CPU_COUNT"

    /// The settings that go below a task's own; none if it has no CPU limit.
    static func settings(for spec: TaskSpec) -> [String] {
        guard let cores = spec.namedCoreCount else { return [] }
        let share = max(1, cores / max(1, LauncherDefaults.processCount(of: spec, cores: cores)))
        return names(for: spec).map { "\($0)=\($0 == coreCount ? cores : share)" }
    }

    /// The names of those settings.
    static func names(for spec: TaskSpec) -> [String] {
        guard !spec.unnamedLimits.contains(.cpu) else { return [] }
        // Otherwise a follower would override the count that the user has chosen.
        let names = has(openMP, spec.environment) ? others : [openMP] + followers + others
        return names.filter { !has($0, spec.environment) }
    }

    /// A container's settings without those of `annotated` that would override a session's count.
    static func yielding(_ settings: [String], to session: [String], annotated: String) -> [String]
    {
        guard has(openMP, session) else { return settings }
        let dropped = annotated.split(separator: ",").map(String.init).filter(followers.contains)
        return settings.filter { setting in !dropped.contains { has($0, [setting]) } }
    }

    private static func has(_ name: String, _ settings: [String]) -> Bool {
        settings.contains { $0.utf8.starts(with: "\(name)=".utf8) }
    }
}
