/// Counts the jobs of a trace that are not replayed as they were recorded.
struct TraceChanges: Sendable {
    /// How and why the replay altered or omitted a recorded job.
    enum Change: String, CaseIterable, Sendable {
        case outside = "left out: outside the chosen part"
        case partial = "left out: partial executions (status 2 to 4), which another line sums up"
        case neverStarted = "left out: canceled before they started"
        case noSubmission = "left out: no submit time"
        case noRunTime = "left out: no run time"
        case noProcessors = "left out: no processor count"
        case dropped = "left out: wider than a node"
        case tooWide = "left out: more nodes than the cluster has, or than a task may have"
        case ranks = "wider than a node: run as one task with equal ranks on several nodes"
        case split = "wider than a node: split into equal tasks that start independently"
        case unsorted = "out of order: sorted by submit time"
        case instant = "ran for less than a second: replayed as one second"
        case noTimeout = "without a requested time: replayed without a timeout"
        case overran = "ran longer than requested: the timeout is the run time"
        case noMemory = "without a requested memory size: replayed without memory"
        case memoryCut = "asked for more memory than a node has: reduced to the node's"
        case noUser = "without a user: submitted by the study's first user"
        case dependent = "followed another job: submitted at the recorded time, without waiting"
    }

    private var counts: [Change: Int] = [:]

    mutating func count(_ change: Change, times: Int = 1) { counts[change, default: 0] += times }

    /// One report line for each way in which the replay altered or omitted jobs.
    var notes: [String] {
        Change.allCases.compactMap { change in
            guard let count = counts[change], count > 0 else { return nil }
            return "\(Format.count(count)) \(change.rawValue)"
        }
    }
}
