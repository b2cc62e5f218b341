import Messaging
import Model
import Table

/// Warns before tasks with unfetched results are removed.
extension HealthChecks {
    /// The most tasks with expiring results that the check counts.
    private static let expiringCountMax = 1_000
    private static let resultsRemedy =
        "fetch or discard what 'client list --unfetched --all' shows"

    var expiringResults: Finding? {
        let tasks = table.expiringResults(atMost: HealthChecks.expiringCountMax, at: now)
        guard let first = tasks.first else { return nil }
        let owners = Set(tasks.compactMap { table.record($0)?.spec.submitter }).sorted()
        let count =
            (tasks.count == HealthChecks.expiringCountMax ? "at least " : "")
            + counted(tasks.count, "task")
        return Finding(
            code: .resultsExpiring,
            message: "the retention time of \(count) with unfetched results is nearly over"
                + (owners.isEmpty ? "" : " (of \(NameList(owners)))") + "; \(first) goes first",
            remedy: HealthChecks.resultsRemedy, nodes: [])
    }

    var crowdedHistory: Finding? {
        guard table.isCrowdedWithResults else { return nil }
        return Finding(
            code: .resultsAtRisk,
            message: "the task history is nearly full of tasks with unfetched results, and will "
                + "remove the oldest",
            remedy: HealthChecks.resultsRemedy, nodes: [])
    }
}
