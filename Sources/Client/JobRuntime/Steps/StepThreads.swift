import ControlAPI

/// Sets thread counts such as `OMP_NUM_THREADS` for a step's tasks, unless the user set them.
package struct StepThreads {
    /// The CPUs of one task.
    let count: Int
    /// Whether an option set the CPUs per task; if not, the thread-count variables may be lowered
    /// but never raised.
    let isNamed: Bool

    /// The thread-count variables that a script assigns, whatever their values.
    package static func names(setBy script: String) -> [String] {
        script.split { !$0.isUppercase && $0 != "_" && $0 != "=" }
            .compactMap { String($0).keyAndValue?.key }.filter(isCount).distinct
    }

    /// Sets a step's thread-count variables, except those changed since the job started.
    func apply(to variables: inout Variables, job: Variables) {
        let chosen = (variables[.exported] ?? "").fields(separatedBy: ",")
        for name in job.values.keys where Self.isCount(name) && !chosen.contains(name) {
            guard let usual = job.number(name), variables[name] == job[name] else { continue }
            variables[name] = "\(isNamed ? count : min(count, usual))"
        }
    }

    private static func isCount(_ name: String) -> Bool {
        name.hasSuffix("_THREADS") || name == "GOMAXPROCS"
    }
}
