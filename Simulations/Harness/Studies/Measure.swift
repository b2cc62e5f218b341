/// A metric of one run; it excludes the warm-up (parameter `warmup`), which is about the first
/// tenth of the run.
package enum Measure: String, CaseIterable, Sendable, Comparable {
    case jain, gini
    case busyRatio = "busy_max_over_min"
    case utilisation
    case imbalance
    case waitMean = "wait_mean"
    case waitP50 = "wait_p50"
    case waitP95 = "wait_p95"
    case waitP99 = "wait_p99"
    case waitP999 = "wait_p99.9"
    case waitMax = "wait_max"
    case slowdownMean = "slowdown_mean"
    case slowdownP50 = "slowdown_p50"
    case slowdownP95 = "slowdown_p95"
    case slowdownP99 = "slowdown_p99"
    case slowdownP999 = "slowdown_p99.9"
    case slowdownMax = "slowdown_max"
    case responseMean = "response_mean"
    case responseP50 = "response_p50"
    case responseP95 = "response_p95"
    case responseP99 = "response_p99"
    case starved
    case makespan
    case userJain = "user_jain"
    case userSlowdownRatio = "user_slowdown_max_over_min"
    case lockRequests = "lock_requests_per_task"
    case claims = "claims_per_task"
    case claimsWasted = "claims_wasted"
    case messages = "messages_per_task"
    case bytes = "bytes_per_task"
    case claimDelayP50 = "claim_delay_p50"
    case claimLatencyMean = "claim_latency_mean"
    case claimLatencyP95 = "claim_latency_p95"
    case reruns
    case rerunDelayMean = "rerun_delay_mean"
    case rerunDelayMax = "rerun_delay_max"
    case convergence
    case shareDeviation = "share_deviation"
    case shareDeviationFromCentral = "share_deviation_from_central"
    case lightWaitP95 = "light_wait_p95"
    case lockRequestsPerStart = "lock_requests_per_start"
    case fetched = "fetched_per_task"
    case largeWaitMean = "large_wait_mean"
    case largeWaitP95 = "large_wait_p95"
    case smallWaitP95 = "small_wait_p95"
    case preemptions
    case preemptionReversals = "preemption_reversals"
    case utilisationLost = "utilisation_lost"
    case multiNodeWaitMean = "multi_node_wait_mean"
    case multiNodeWaitP95 = "multi_node_wait_p95"
    case gatheringIdle = "gathering_idle"
    case gatheringsAbandoned = "gatherings_abandoned"

    /// The measure's name in reports and files.
    package var name: String { rawValue }

    /// The unit: `s`, `share` (0…1), `ratio`, `bytes` or `count`.
    package var unit: String {
        switch self {
        case .jain, .gini, .utilisation, .imbalance, .starved, .userJain, .claimsWasted,
            .utilisationLost, .gatheringIdle:
            "share"
        case .busyRatio, .slowdownMean, .slowdownP50, .slowdownP95, .slowdownP99, .slowdownP999,
            .slowdownMax, .userSlowdownRatio, .shareDeviation, .shareDeviationFromCentral:
            "ratio"
        case .waitMean, .waitP50, .waitP95, .waitP99, .waitP999, .waitMax, .responseMean,
            .responseP50, .responseP95, .responseP99, .makespan, .claimDelayP50, .claimLatencyMean,
            .claimLatencyP95, .rerunDelayMean, .rerunDelayMax, .convergence, .lightWaitP95,
            .largeWaitMean, .largeWaitP95, .smallWaitP95, .multiNodeWaitMean, .multiNodeWaitP95:
            "s"
        case .bytes, .fetched: "bytes"
        case .lockRequests, .claims, .messages, .reruns, .lockRequestsPerStart, .preemptions,
            .preemptionReversals, .gatheringsAbandoned:
            "count"
        }
    }

    /// A one-line description of the measure.
    package var meaning: String {
        switch self {
        case .jain: "Jain's index of node utilisation: 1 when all nodes are equally busy"
        case .gini: "Gini coefficient of node utilisation: 0 when all nodes are equally busy"
        case .busyRatio: "utilisation of the busiest node divided by that of the idlest"
        case .utilisation: "fraction of all core time spent running tasks"
        case .imbalance: "standard deviation of node utilisation, averaged over time"
        case .waitMean, .waitP50, .waitP95, .waitP99, .waitP999, .waitMax:
            "time from a task's submission to the start of its program"
        case .slowdownMean, .slowdownP50, .slowdownP95, .slowdownP99, .slowdownP999, .slowdownMax:
            "time from submission to end, divided by the run time (at least one second)"
        case .responseMean, .responseP50, .responseP95, .responseP99:
            "time from a job's submission to the end of its last task"
        case .starved:
            "fraction of tasks that waited more than `starvation` times their fair time: the wait "
                + "in a central queue plus the run time (at least one second)"
        case .makespan: "time from the first submission until the last task ends"
        case .userJain: "Jain's index of each user's dominant share divided by weight"
        case .userSlowdownRatio: "highest mean slowdown of a user divided by the lowest"
        case .lockRequests: "claim requests sent to the lock"
        case .claims: "claims requested from the lock; one per task is ideal"
        case .claimsWasted: "fraction of claims that were not granted"
        case .messages: "packets between nodes"
        case .bytes: "bytes between nodes"
        case .fetched: "bytes of data sets that nodes fetched; the warm-up counts too"
        case .claimDelayP50: "time from a task's submission until its claim is granted"
        case .claimLatencyMean, .claimLatencyP95: "time from a claim request to its answer"
        case .reruns: "attempts that were interrupted and run again"
        case .rerunDelayMean, .rerunDelayMax:
            "time from the end of an interrupted attempt to the task's next start"
        case .convergence:
            "time from the end of the last incident until imbalance is back at its earlier level"
        case .shareDeviation:
            "largest relative difference between a backlogged user's dominant share and the ideal "
                + "fair share"
        case .shareDeviationFromCentral:
            "largest relative difference between a backlogged user's dominant share and that "
                + "user's share under centralDRF"
        case .lightWaitP95:
            "highest p95 wait among users who ask for no more than their fair share"
        case .lockRequestsPerStart:
            "claim requests per granted claim until the last submission; use it for overload"
        case .largeWaitMean, .largeWaitP95: "wait of tasks that need more than half of any node"
        case .smallWaitP95: "wait of the other tasks, if there are large or multi-node ones"
        case .preemptions: "attempts that were stopped to make room; the warm-up counts too"
        case .preemptionReversals:
            "preemptions for a user within 15 minutes after that user was stopped for the victim's"
        case .utilisationLost: "the part of utilisation that went into interrupted attempts"
        case .multiNodeWaitMean, .multiNodeWaitP95:
            "wait of tasks on several nodes, until all their programs have started"
        case .gatheringIdle:
            "fraction of all core time that claimed ranks held before they started or gave up"
        case .gatheringsAbandoned:
            "gatherings that were given up, per task on several nodes; the warm-up counts too"
        }
    }

    /// Orders measures as they are declared.
    package static func < (left: Measure, right: Measure) -> Bool {
        left.place < right.place
    }

    private var place: Int { Measure.allCases.firstIndex(of: self) ?? 0 }
}
