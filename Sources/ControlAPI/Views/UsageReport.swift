/// The reply to `GET /v1/usage`: each submitter's resource usage.
package struct UsageReport: Codable, Hashable, Sendable {
    /// The start of the period, if one was asked for.
    package var since: String?
    /// The end of the reported period; by default, the time when the report was made.
    package var until: String
    /// When the oldest kept task was submitted; absent if there is none.
    package var oldestTask: String?
    /// The submitters, most core-hours first.
    package var submitters: [SubmitterUsage]
    /// Since when nodes keep daily totals, which outlast the tasks.
    package var totalsSince: String?
    /// The members that sent no totals, so that their removed tasks are not counted.
    package var silentNodes: [String]?
    /// The nodes that have left the cluster with their totals.
    package var departedNodes: [String]?
    /// Whether removed tasks count with a share of a day's total, at the period's start or end.
    package var apportioned: Bool?

    enum CodingKeys: String, CodingKey {
        case since, until, submitters, apportioned
        case oldestTask = "oldest_task"
        case totalsSince = "totals_since"
        case silentNodes = "silent_nodes"
        case departedNodes = "departed_nodes"
    }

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
    /// Reserved cores times hours of run time; for a task with no CPU limit, at least its CPU time.
    package var coreHours = 0.0
    /// Reserved cores × hours run.
    package var reservedCoreHours = 0.0
    /// The measured CPU time of attempts that have ended.
    package var cpuHours = 0.0
    /// Reserved GiB times hours of run time; a task with no memory limit counts at least its peak
    /// use.
    package var memoryGiBHours = 0.0
    /// Reserved memory in GiB × hours run.
    package var reservedMemoryGiBHours = 0.0
    /// The number of GPUs × hours run.
    package var gpuHours = 0.0
    /// Reserved units × hours run, for each named resource except GPUs.
    package var resourceHours: [String: Double] = [:]
    /// How many attempts have no recorded end time; each is charged up to its latest possible end.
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
