/// The reply to `GET /v1/usage`: each submitter's resource usage.
package struct UsageReport: Codable, Hashable, Sendable {
    /// The start of the period, if one was asked for.
    package var since: String?
    /// The end of the period, or else the time of the report.
    package var until: String
    /// When the oldest kept task was submitted; absent if there is none.
    package var oldestTask: String?
    /// The submitters, most core-hours first.
    package var submitters: [SubmitterUsage]

    enum CodingKeys: String, CodingKey {
        case since, until, submitters
        case oldestTask = "oldest_task"
    }

    /// Makes a report.
    package init(since: String?, until: String, oldestTask: String?, submitters: [SubmitterUsage]) {
        self.since = since
        self.until = until
        self.oldestTask = oldestTask
        self.submitters = submitters
    }
}

/// One submitter's part of a `UsageReport`.
package struct SubmitterUsage: Codable, Hashable, Sendable {
    /// The submitter; absent for tasks from an earlier version.
    package var submitter: String?
    /// How many tasks and members of arrays are in each state.
    package var tasks: [String: Int] = [:]
    /// Reserved cores times run time; a task without a CPU limit counts its CPU time if greater.
    package var coreHours = 0.0
    /// Reserved cores times run time.
    package var reservedCoreHours = 0.0
    /// The measured CPU time of attempts that have ended.
    package var cpuHours = 0.0
    /// Reserved memory times run time; a task without a memory limit counts its peak if greater.
    package var memoryGiBHours = 0.0
    /// Reserved memory times run time.
    package var reservedMemoryGiBHours = 0.0
    /// GPUs times run time.
    package var gpuHours = 0.0
    /// Count times run time, for each countable resource but GPUs.
    package var resourceHours: [String: Double] = [:]
    /// How many attempts have no recorded end time, and are charged up to the latest possible.
    package var estimatedAttempts = 0
    /// How many attempts are no longer kept, and so are not counted.
    package var missingAttempts = 0

    enum CodingKeys: String, CodingKey {
        case submitter, tasks
        case coreHours = "core_hours"
        case reservedCoreHours = "reserved_core_hours"
        case cpuHours = "cpu_hours"
        case memoryGiBHours = "memory_gib_hours"
        case reservedMemoryGiBHours = "reserved_memory_gib_hours"
        case gpuHours = "gpu_hours"
        case resourceHours = "resource_hours"
        case estimatedAttempts = "estimated_attempts"
        case missingAttempts = "missing_attempts"
    }

    /// Makes the usage of a submitter without tasks.
    package init(submitter: String?) {
        self.submitter = submitter
    }
}
