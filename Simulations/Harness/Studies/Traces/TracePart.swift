import Model

/// The part of a trace that a study replays.
package struct TracePart: Hashable, Sendable {
    /// How long after the trace's first submission it begins.
    package var start = Duration.zero
    /// For how long jobs are submitted in it; zero for up to the end.
    package var length = Duration.zero
    /// How many jobs it has at most; 0 for all.
    package var jobCountMax = 0

    /// Makes the part that is the whole trace.
    package init() {}

    /// Whether a job belongs to it.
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

/// What becomes of a recorded job that had more cores than a node has.
package enum WideJobs: String, CaseIterable, Sendable, StudyValue {
    /// It becomes the fewest equal tasks that fit; they need not run at the same time.
    case split
    /// It becomes one task on the fewest nodes that it fits.
    case ranks
    /// It is left out.
    case drop

    /// `split`, `ranks` or `drop`.
    package init(text: String) throws(StudyError) {
        guard let value = WideJobs(rawValue: text) else {
            throw StudyError("'\(text)' is not split, ranks or drop")
        }
        self = value
    }

    /// Its name.
    package var text: String { rawValue }
}
