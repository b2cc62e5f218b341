import Model

/// The variables that size libraries' thread pools by a task's `--cpus`, not by the node's cores.
enum ThreadCounts {
    /// The OCI annotation that lists the thread-count variables set by `settings(for:)`.
    static let annotation = "magpie.threads"

    private static let openMP = "OMP_NUM_THREADS"
    /// The variables of libraries that fall back to `OMP_NUM_THREADS`.
    private static let followers = [
        "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "BLIS_NUM_THREADS", "NUMEXPR_NUM_THREADS",
    ]
    private static let others = [
        "NUMBA_NUM_THREADS", "RAYON_NUM_THREADS", "POLARS_MAX_THREADS", "GOMAXPROCS",
        coreCount,
    ]
    /// The variable from which torchrun gets the core count.
    private static let coreCount = "PYTHON_CPU_COUNT"

    /// Default values for thread-count variables such as `OMP_NUM_THREADS`, if the task has a CPU
    /// limit; the task's own variables override them.
    static func settings(for spec: TaskSpec) -> [String] {
        guard let cores = spec.namedCoreCount else { return [] }
        let share = max(1, cores / max(1, LauncherDefaults.processCount(of: spec, cores: cores)))
        return names(for: spec).map { "\($0)=\($0 == coreCount ? cores : share)" }
    }

    /// The names of the variables that `settings(for:)` sets.
    static func names(for spec: TaskSpec) -> [String] {
        guard !spec.unnamedLimits.contains(.cpu) else { return [] }
        // If the user set `OMP_NUM_THREADS`, omit the variables that override it (`followers`).
        let names = has(openMP, spec.environment) ? others : [openMP] + followers + others
        return names.filter { !has($0, spec.environment) }
    }

    /// If an exec session sets `OMP_NUM_THREADS`, removes the defaults that would override it.
    ///
    /// `annotated` lists the thread-count variables that Magpie set by default.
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
