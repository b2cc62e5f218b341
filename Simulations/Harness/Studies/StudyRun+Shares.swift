import Model

/// Measures of users' shares, of reruns after a node is lost, and of starvation.
extension StudyRun {
    // MARK: Users

    /// Each user's mean cluster share, from the end of the warm-up to the last submission.
    var heldShares: [ResourceTotal] { meanShares(spans.lazy.map { ($0.task, $0.from, $0.to) }) }

    /// Each user's mean share of the cluster after the warm-up, if tasks ran at the given times.
    func meanShares(_ runs: some Sequence<(task: Int, from: Int64, to: Int64)>) -> [ResourceTotal] {
        var totals = users.map { _ in ResourceTotal() }
        let window = Double(max(1, lastSubmission - warmUpEnd))
        for run in runs {
            let length = Double(min(run.to, lastSubmission) - max(run.from, warmUpEnd))
            guard length > 0 else { continue }
            totals[tasks[run.task].user].add(tasks[run.task].demand, times: length / window)
        }
        let capacity = ResourceTotal(capacities)
        return totals.map { $0.shares(of: capacity) }
    }

    /// Each user's shares and waits; a user is omitted if none of their tasks submitted after the
    /// warm-up has ended.
    var userShares: [UserShare] {
        let held = heldShares
        var waits: [[Double]] = users.map { _ in [] }
        var slowdowns: [[Double]] = users.map { _ in [] }
        for task in tasks where task.submitted >= warmUpEnd && task.ended != nil {
            waits[task.user].append(Double((task.started ?? 0) - task.submitted) / 1e9)
            slowdowns[task.user].append(StudyRun.slowdown(task))
        }
        return users.indices.filter { !waits[$0].isEmpty }.map {
            UserShare(
                name: users[$0].name, weight: users[$0].weight, cpuShare: held[$0].cpu,
                memoryShare: held[$0].memory, waitMean: Statistics.mean(waits[$0]),
                slowdownMean: Statistics.mean(slowdowns[$0]))
        }
    }

    func measureUsers(_ result: inout FairnessResult) {
        result.users = userShares
        guard result.users.count > 1 else { return }
        result.measures[.userJain] = Statistics.jain(
            result.users.map { $0.dominantShare / $0.weight })
        let slowdowns = result.users.map(\.slowdownMean)
        if let most = slowdowns.max(), let least = slowdowns.min(), least > 0 {
            result.measures[.userSlowdownRatio] = most / least
        }
    }

    /// Compares backlogged users' shares with their fair shares, and measures the other users'
    /// waits.
    ///
    /// A user is backlogged if they ask for more than their fair share. That depends only on the
    /// workload, so it is the same for every scheduler.
    func measureFairShares(_ result: inout FairnessResult) {
        guard users.count > 1 else { return }
        let demands = meanShares(
            tasks.enumerated().lazy.flatMap { number, task in
                repeatElement(
                    (task: number, from: task.submitted, to: task.submitted + task.service),
                    count: task.nodeCount)
            })
        let fair = FairShares(of: users, demands: demands)
        let held = heldShares.map(\.dominant)
        // Skip users whose fair share is zero, to avoid dividing by it. Anything that they use
        // still shows up as a shortfall of the other users.
        let backlogged = users.indices.filter { fair.isBacklogged($0) && fair[$0] > 0 }
        result.measures[.shareDeviation] = backlogged.map { abs(held[$0] / fair[$0] - 1) }.max()
        result.measures[.shareDeviationFromCentral] = backlogged.compactMap { user in
            guard user < centralShares.count, centralShares[user] > 0 else { return nil }
            return abs(held[user] / centralShares[user] - 1)
        }.max()
        var waits: [[Double]] = users.map { _ in [] }
        for task in tasks where task.submitted >= warmUpEnd && !fair.isBacklogged(task.user) {
            guard let started = task.started else { continue }
            waits[task.user].append(Double(started - task.submitted) / 1e9)
        }
        result.measures[.lightWaitP95] = waits.filter { !$0.isEmpty }
            .map { Statistics.quantile(0.95, of: $0.sorted()) }.max()
    }

    // MARK: Starvation

    /// How many measured tasks waited longer than `factor` × (wait in a central queue + run time).
    ///
    /// It is `nil` if the central queue's waits are not known.
    func starvedCount(factor: Double) -> Int? {
        guard fairWaits.count == tasks.count else { return nil }
        let floor = FairnessStudy.serviceFloor.nanoseconds
        return tasks.indices.count { number in
            let task = tasks[number]
            guard task.submitted >= warmUpEnd, task.ended != nil, let started = task.started
            else { return false }
            let fair = Double(fairWaits[number] + max(floor, task.service))
            return Double(started - task.submitted) > factor * fair
        }
    }

    // MARK: Incidents

    /// For each interrupted attempt, the seconds from its end until its task started again.
    var rerunDelays: [Double] {
        var lastEnds: [Int: Int64] = [:]
        var delays: [Double] = []
        for span in interruptibleSpans.sorted(by: { ($0.from, $0.task) < ($1.from, $1.task) }) {
            if let end = lastEnds[span.task] { delays.append(Double(span.from - end) / 1e9) }
            lastEnds[span.task] = span.to
        }
        return delays
    }

    func measureIncidents(_ result: inout FairnessResult) {
        let delays = rerunDelays
        if disturbance != nil || !delays.isEmpty {
            result.measures[.reruns] = Double(delays.count)
        }
        if let longest = delays.max() {
            result.measures[.rerunDelayMean] = Statistics.mean(delays)
            result.measures[.rerunDelayMax] = longest
        }
        if let disturbance {
            result.measures[.convergence] = StudyRun.convergence(
                result.imbalance.filter { $0.seconds * 1e9 >= Double(warmUpEnd) },
                before: Double(disturbance.lowerBound) / 1e9,
                after: Double(disturbance.upperBound) / 1e9)
        }
    }

    /// For how many seconds the imbalance must be back to normal to count as converged.
    static let convergenceWindow = 5.0

    /// The seconds from `time` until the load imbalance is back to normal; `nil` if it never is, or
    /// if that is unknown.
    ///
    /// The baseline is the samples taken before the time `calm`. The imbalance is normal when its
    /// average over `convergenceWindow` is at most two standard deviations above the baseline's
    /// mean.
    static func convergence(
        _ samples: [StudySample], before calm: Double, after time: Double
    ) -> Double? {
        let before = samples.filter { $0.seconds < calm }.map(\.deviation)
        guard !before.isEmpty else { return nil }
        let bound = Statistics.mean(before) + 2 * Statistics.deviation(before)
        let later = samples.filter { $0.seconds >= time }
        guard let last = later.last else { return nil }
        var end = later.startIndex
        var sum = 0.0
        for (start, sample) in later.enumerated() {
            guard sample.seconds + convergenceWindow <= last.seconds else { return nil }
            while later[end].seconds < sample.seconds + convergenceWindow {
                sum += later[end].deviation
                end += 1
            }
            if sum / Double(end - start) <= bound { return sample.seconds - time }
            sum -= sample.deviation
        }
        return nil
    }
}
