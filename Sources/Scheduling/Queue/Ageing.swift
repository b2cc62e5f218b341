import Model

/// Measures for how long the scheduler has passed over a submitter, or one of its queues.
///
/// Age restarts at each claim for that submitter or queue, so that an old backlog cannot outrank
/// every new task. Each step of age requires both elapsed time and claims for others, since nobody
/// is passed over while long tasks fill the cluster.
struct Ageing: Sendable {
    /// One queue of a submitter, or all its queues if `priority` is `nil`.
    private struct Subject: Hashable, Sendable {
        let submitter: String
        let priority: Int32?
    }

    /// When the recent ageing steps ended, oldest first.
    private var steps: [Instant] = []
    private var claimsInStep = 0
    /// The time of the last claim for each submitter or queue; when full, this map replaces
    /// `servedEarlier` and starts empty.
    ///
    /// If an entry is forgotten, age is counted from the oldest waiting task, which lets at most
    /// one task start too early.
    private var served: [Subject: Instant] = [:]
    private var servedEarlier: [Subject: Instant] = [:]

    /// The shortest ageing step: the wait that raises a queued task's priority by one.
    static let stepDuration: Duration = .seconds(60)
    /// The minimum number of claims in the cluster per ageing step.
    static let stepClaimCount = 16
    /// After this many ageing steps at top priority, a submitter is served first despite its share.
    static let starvationSteps = 30
    /// Enough ageing steps to rise from the lowest priority past the highest.
    private static let stepsMax = TaskSpec.priorities.count + starvationSteps
    private static let subjectsMax = 8_192

    /// Some node has claimed a task with this submitter and priority.
    mutating func claimed(by key: QueueKey, at now: Instant) {
        if served.count >= Self.subjectsMax { (servedEarlier, served) = (served, [:]) }
        served[Subject(submitter: key.submitter, priority: key.priority)] = now
        served[Subject(submitter: key.submitter, priority: nil)] = now
        claimsInStep += 1
        guard claimsInStep >= Self.stepClaimCount,
            steps.last.map({ now - $0 >= Self.stepDuration }) ?? true
        else { return }
        claimsInStep = 0
        steps.append(now)
        if steps.count > 2 * Self.stepsMax { steps.removeFirst(Self.stepsMax - 1) }
    }

    /// When a submitter's task was last claimed, optionally only at one priority.
    func lastClaim(of submitter: String, priority: Int32? = nil) -> Instant? {
        let subject = Subject(submitter: submitter, priority: priority)
        return served[subject] ?? servedEarlier[subject]
    }

    /// How many whole ageing steps a submitter waited without a claim, optionally at one priority.
    func age(of submitter: String, priority: Int32? = nil, waitingSince since: Instant) -> Int {
        guard steps.count > 1, steps[steps.count - 2] > since else { return 0 }
        let start = max(since, lastClaim(of: submitter, priority: priority) ?? since)
        // Subtract one, since the wait covers only part of its first ageing step.
        return max(steps.count - steps.partitionPoint { $0 <= start } - 1, 0)
    }

    /// A queue's priority after ageing, when the highest waiting priority is `top`.
    ///
    /// The result stops at `top`, and becomes `top + 1` after `starvationSteps` more ageing steps.
    static func level(of priority: Int32, age: Int, top: Int32) -> Int {
        let aged = Int(priority) + age
        let limit = Int(top) + (aged >= Int(top) + starvationSteps ? 1 : 0)
        return max(Int(priority), min(aged, limit))
    }
}
