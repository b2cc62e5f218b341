package import Model

/// Checks that an ended task is kept for as long as the history limits require.
package struct HistoryChecker: Sendable {
    /// Why a task may be collected.
    package enum Verdict: Equatable, Sendable {
        /// The task's retention has passed.
        case expired
        /// The task may be collected because the number of ended tasks exceeds the history cap.
        case cut
        /// The task may not be collected yet.
        case early
    }

    private var ends: [TaskID: Int64] = [:]

    /// Makes a checker that has seen no task end.
    package init() {}

    /// Records when a node first showed a task's confirmed outcome.
    package mutating func ended(_ task: TaskID, at time: Int64) {
        if ends[task] == nil { ends[task] = time }
    }

    /// Decides whether a task may be collected at `time`; `nil` if it has not ended.
    ///
    /// When more tasks have ended than `cap` allows, any of them may count as the oldest, because
    /// nodes compare end times from wall clocks that may disagree.
    package func judge(
        _ task: TaskID, retention: Duration, cap: (countMax: Int, keptAtLeast: Duration)?,
        at time: Int64
    ) -> Verdict? {
        guard let end = ends[task] else { return nil }
        let age = Duration.nanoseconds(time - end) * VirtualClock.rateMax
        if age >= retention { return .expired }
        guard let cap, age >= cap.keptAtLeast, ends.count > cap.countMax else { return .early }
        return .cut
    }
}
