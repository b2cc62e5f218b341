import Console
import ControlAPI
import Foundation

/// A usage report as a table for people, and as CSV.
struct UsageTable {
    private struct Column: Sendable {
        /// The column's name in CSV and JSON.
        let key: String
        let title: String
        var isWideOnly = false
        var isCount = false
        let value: @Sendable (SubmitterUsage) -> Double
    }

    private static let columns: [Column] =
        [
            Column(key: "core_hours", title: "CORE-HOURS") { $0.coreHours },
            Column(key: "reserved_core_hours", title: "RESERVED-CORE-HOURS", isWideOnly: true) {
                $0.reservedCoreHours
            },
            Column(key: "cpu_hours", title: "CPU-HOURS") { $0.cpuHours },
            Column(key: "memory_gib_hours", title: "GIB-HOURS") { $0.memoryGiBHours },
            Column(key: "reserved_memory_gib_hours", title: "RESERVED-GIB-HOURS", isWideOnly: true)
            { $0.reservedMemoryGiBHours },
            Column(key: "gpu_hours", title: "GPU-HOURS") { $0.gpuHours },
        ]
        + (RunState.open + RunState.finished).map(\.name).map { state in
            Column(key: state, title: state.uppercased(), isCount: true) {
                Double($0.tasks[state] ?? 0)
            }
        }

    let report: UsageReport

    /// The table, with a row of totals if there are several submitters.
    ///
    /// Unless it is wide, it leaves out the states that no task is in.
    func lines(isWide: Bool) -> [String] {
        let all = report.submitters
        let columns = UsageTable.columns.filter { column in
            isWide
                || !column.isWideOnly && (!column.isCount || all.contains { column.value($0) > 0 })
        }
        func row(_ name: String, of usages: [SubmitterUsage]) -> [String] {
            [name]
                + columns.map { column in
                    let sum = usages.map(column.value).reduce(0, +)
                    if column.isCount || sum == 0 { return String(format: "%.0f", sum) }
                    return sum < 0.005 ? "<0.01" : String(format: "%.2f", sum)
                }
        }
        var table = Table(header: ["SUBMITTER"] + columns.map(\.title))
        table.rows += all.map { row($0.submitter ?? "-", of: [$0]) }
        if all.count > 1 { table.rows.append(row("(total)", of: all)) }
        return table.lines
    }

    /// A header and one record for each submitter; the columns are always the same.
    var csv: String {
        let header =
            ["submitter"] + UsageTable.columns.map(\.key)
            + ["estimated_attempts", "missing_attempts"]
        let records = report.submitters.map { usage in
            let figures = UsageTable.columns.map {
                String(format: $0.isCount ? "%.0f" : "%.6f", $0.value(usage))
            }
            return [usage.submitter ?? ""] + figures
                + ["\(usage.estimatedAttempts)", "\(usage.missingAttempts)"]
        }
        return ([header] + records).map { CSV.record($0) }.joined()
    }

    /// Notes on why the usage figures are inexact, or cover a shorter period than requested.
    var caveats: [String] {
        func attempts(_ count: (SubmitterUsage) -> Int, _ one: String, _ many: String) -> String? {
            let sum = report.submitters.map(count).reduce(0, &+)
            return sum == 0 ? nil : "\(sum) \(sum == 1 ? one : many)"
        }
        var start: String?
        // Timestamps of the API sort as text.
        if let since = report.since,
            let oldest = [report.oldestTask, report.totalsSince].compactMap({ $0 }).min(),
            since < oldest
        {
            start = "the kept history begins at \(ClockZone.local.text(oldest))"
        }
        func uncounted(_ nodes: [String]?, _ cause: String) -> String? {
            guard let nodes, !nodes.isEmpty else { return nil }
            return
                "\(nodes.joined(separator: ", ")) \(cause); what ran there counts only while its task is kept"
        }
        return [
            start, uncounted(report.silentNodes, "sent no daily totals"),
            uncounted(report.departedNodes, "left the cluster with the daily totals"),
            report.apportioned == true
                ? "tasks that are no longer kept count by the day (UTC), so the period's first and "
                    + "last day are estimates" : nil,
            attempts(
                \.estimatedAttempts, "attempt was lost with its node; its run time is an estimate",
                "attempts were lost with their nodes; their run times are estimates"),
            attempts(
                \.missingAttempts, "earlier attempt is no longer kept, and is not counted",
                "earlier attempts are no longer kept, and are not counted"),
        ].compactMap { $0 }
    }
}
