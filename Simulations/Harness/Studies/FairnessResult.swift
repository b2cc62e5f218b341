/// The measurements of one scheduler in one run.
package struct FairnessResult: Sendable {
    /// The scheduler's name, with arguments.
    package var name: String
    /// The invariant that the run violated, if any.
    package var violation: Violation?
    /// The measured values; measures that do not apply to this run are missing.
    package var measures: [Measure: Double]
    /// The seconds that each task waited for its program to start; excludes tasks of the warm-up.
    package var waits: [Double]
    /// Each task's time from submission to end, divided by its run time; excludes tasks of the
    /// warm-up.
    package var slowdowns: [Double]
    /// The seconds from each job's submission to the end of its last task; excludes jobs of the
    /// warm-up.
    package var responses: [Double]
    /// Each machine's CPU utilisation, as a fraction, from the end of the warm-up to the last
    /// submission.
    package var busyShares: [Double]
    /// Each user's share of the cluster, without the warm-up.
    package var users: [UserShare] = []
    /// Samples of how unevenly the machines were loaded over time, including the warm-up.
    package var imbalance: [StudySample]
    /// Where and when the first `timelineCountMax` task executions ran, including those of the
    /// warm-up.
    package var timeline: [StudyRun.Span]
    /// Virtual seconds from the first submission to the end, and the number of events.
    package var span: (seconds: Double, events: Int)

    /// How many executions a timeline holds at most.
    package static let timelineCountMax = 20_000

    /// A measure's value; 0 if it does not apply to this run.
    package subscript(_ measure: Measure) -> Double { measures[measure] ?? 0 }

    /// Each measure's mean over seeds, with its 95 % confidence interval (Student's t).
    package static func estimates(of results: [FairnessResult]) -> [Measure: Estimate] {
        var estimates: [Measure: Estimate] = [:]
        for measure in Measure.allCases {
            let samples = results.compactMap { $0.measures[measure] }
            guard !samples.isEmpty else { continue }
            estimates[measure] = Estimate(samples: samples, confidence: 0.95)
        }
        return estimates
    }
}

/// One user's resource shares and waits, from the end of the warm-up to the last submission.
package struct UserShare: Hashable, Sendable {
    /// The user's name.
    package var name: String
    /// The user's entitlement relative to other users.
    package var weight: Double
    /// The share of all cores' time that the user's tasks held.
    package var cpuShare: Double
    /// The share of all memory that the user's tasks held.
    package var memoryShare: Double
    /// How long the user's tasks waited on average, in seconds.
    package var waitMean: Double
    /// The mean slowdown of the user's tasks.
    package var slowdownMean: Double

    /// The larger of the user's CPU share and memory share.
    ///
    /// Source: Ghodsi et al., "Dominant Resource Fairness" (NSDI 2011).
    package var dominantShare: Double { max(cpuShare, memoryShare) }
}

/// The state of all machines at one time.
package struct StudySample: Sendable {
    /// Virtual seconds since the beginning of submissions.
    package var seconds: Double
    /// The mean share of cores in use.
    package var meanLoad: Double
    /// The standard deviation of the machines' shares of cores in use.
    package var deviation: Double
}
