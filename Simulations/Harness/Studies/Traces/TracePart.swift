import Model

/// The part of a trace that a study replays.
package struct TracePart: Hashable, Sendable {
    /// The part's start, counted from the trace's first submission.
    package var start = Duration.zero
    /// The part's length; zero extends to the end of the trace.
    package var length = Duration.zero
    /// The most jobs to replay; 0 for all.
    package var jobCountMax = 0

    /// Selects the whole trace.
    package init() {}

    /// Whether a job belongs to the part.
    ///
    /// - Parameters:
    ///   - offset: When the job is submitted, after the trace's first.
    ///   - taken: How many earlier jobs the part has.
    /// - Returns: `false` for a job before its start, after its end, or beyond its count.
    func contains(_ offset: Duration, taken: Int) -> Bool {
        offset >= start && (length == .zero || offset < start + length)
            && (jobCountMax == 0 || taken < jobCountMax)
    }
}

/// How to replay a recorded job that needs more cores than a node has.
package enum WideJobs: String, CaseIterable, Sendable, StudyValue {
    /// Split the job into the fewest equal tasks that fit, which run independently.
    case split
    /// Run the job as one multi-node task, on as few nodes as possible.
    case ranks
    /// Leave the job out.
    case drop

    /// Parses `split`, `ranks` or `drop`.
    package init(text: String) throws(StudyError) {
        guard let value = WideJobs(rawValue: text) else {
            throw StudyError("'\(text)' is not split, ranks or drop")
        }
        self = value
    }

    /// The option's name.
    package var text: String { rawValue }
}
