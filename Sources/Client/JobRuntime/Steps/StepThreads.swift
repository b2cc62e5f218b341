import ControlAPI

/// Gives each of a step's tasks its share of the threads, where the count is Magpie's and not the user's.
package struct StepThreads {
    /// The CPUs of one task.
    let count: Int
    /// Whether an option has named them; otherwise no count rises.
    let isNamed: Bool

    /// The counts that a script sets; their values may equal the job's, and so do not tell.
    package static func names(setBy script: String) -> [String] {
        script.split { !$0.isUppercase && $0 != "_" && $0 != "=" }
            .compactMap { String($0).keyAndValue?.key }.filter(isCount).distinct
    }

    /// Replaces the counts that are still those with which the `job` began.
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
