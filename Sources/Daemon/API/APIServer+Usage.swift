import Cluster
import ControlAPI
import Hummingbird
import Model

/// What each submitter's tasks have taken of the cluster.
extension APIServer {
    func usage(_ request: Request) async throws -> Response {
        let (parameters, now) = (request.uri.queryParameters, NodeDriver.wallTime)
        let period = UsagePeriod(
            since: try parameters.time("since", now: now),
            until: try parameters.time("until", now: now))
        if let since = period.since, since >= period.until ?? now {
            throw InvalidInput(
                "the period is empty: since (\(Quantities.text(since))) must be before "
                    + (period.until.map { "until (\(Quantities.text($0)))" } ?? "now"))
        }
        var scan = UsageScan(period, submitters: Set(parameters.getAll("submitter")), now: now)
        while !scan.isDone {
            try Task.checkCancellation()
            scan = try await driver.read { [scan] node in
                var next = scan
                next.step(over: node)
                return next
            }
        }
        let submitters = scan.totals.map(SubmitterUsage.init).sorted {
            ($1.coreHours, $0.submitter ?? "") < ($0.coreHours, $1.submitter ?? "")
        }
        return try json(
            UsageReport(
                since: period.since.map(Quantities.text),
                until: Quantities.text(period.until ?? now),
                oldestTask: scan.oldestSubmission.map(Quantities.text), submitters: submitters))
    }
}

extension SubmitterUsage {
    /// What the API shows of a submitter's totals.
    init(_ submitter: String?, _ totals: UsageTotals) {
        self.init(submitter: submitter)
        func hours(_ seconds: Double) -> Double { (seconds / 3_600 * 1e6).rounded() / 1e6 }
        for state in TaskState.allCases { tasks[state.rawValue] = totals.counts[state] ?? 0 }
        coreHours = hours(totals.coreSeconds)
        reservedCoreHours = hours(totals.reservedCoreSeconds)
        cpuHours = hours(totals.cpuSeconds)
        memoryGiBHours = hours(totals.byteSeconds / 0x1p30)
        reservedMemoryGiBHours = hours(totals.reservedByteSeconds / 0x1p30)
        resourceHours = totals.resourceSeconds.mapValues(hours)
        gpuHours = resourceHours.removeValue(forKey: ResourceCounts.gpu) ?? 0
        (estimatedAttempts, missingAttempts) = (totals.estimatedAttempts, totals.missingAttempts)
    }
}
