package import Cluster
import Model

/// The scheduler under study: a production steal policy, or a reference scheduler.
package struct Contender: Sendable, StudyValue {
    /// Whether a scheduler is a production steal policy or a reference scheduler.
    package enum Kind: Sendable {
        /// The whole production core, with this policy of stealing.
        case policy(StealPolicy)
        /// A scheduler that only the simulator has.
        case reference(Reference)
    }

    /// The schedulers with which policies are compared.
    package enum Reference: Hashable, Sendable {
        /// A central queue that knows all free capacity: `CentralQueue`.
        case central
        /// One queue, ordered by priority and then by Dominant Resource Fairness.
        case centralDRF
        /// One queue with reservations and EASY backfill: `BackfillQueue`.
        case centralEASY(BackfillQueue.Rules)
        /// A central queue (`DataQueue`) that delays a task by up to `wait`, so that it can run on
        /// a node that has its data.
        case centralData(wait: Duration)
        /// Sparrow's late binding, with `ratio` reservations per task: `LateBinding`.
        case lateBinding(ratio: Int)
        /// Probes `ratio` workers per task, pooled over all tasks of a job.
        case batchSampling(ratio: Int)
        /// Each task is sent to the best of `d` random workers.
        case perTaskSampling(d: Int)
        /// Each task is sent to a random worker.
        case randomPlacement
    }

    /// The policy or reference scheduler.
    package let kind: Kind
    /// The name, with the arguments that differ from their defaults.
    package let text: String

    /// A production policy with default arguments.
    package init(_ policy: StealPolicy) {
        kind = .policy(policy)
        text = policy.name
    }

    /// Parses the name of a policy or reference scheduler, with its arguments.
    package init(text: String) throws(StudyError) {
        var call = try CallText(text)
        var arguments = Arguments(call: call)
        if let reference = try Contender.reference(&arguments) {
            kind = .reference(reference)
        } else if let usual = StealPolicy.named(call.name) {
            var policy = try Contender.policy(usual, &arguments)
            policy.dataDelayMax = try arguments.take(
                "dataDelay", usual.dataDelayMax, in: .zero...StealPolicy.dataDelayLimit)
            kind = .policy(policy)
        } else {
            throw StudyError(
                "'\(call.name)' is neither a policy (\(Contender.policyNames)) nor a reference "
                    + "scheduler (\(Contender.referenceNames))")
        }
        call = arguments.call
        try call.finish()
        self.text = CallText.text(call.name, arguments.taken)
    }

    /// The names of all policies, separated by commas.
    package static let policyNames = StealPolicy.all.map(\.name).joined(separator: ", ")
    /// The names of all reference schedulers, separated by commas.
    package static let referenceNames =
        "central, centralDRF, centralEASY, centralData, lateBinding, batchSampling, "
        + "perTaskSampling, randomPlacement"

    /// A scheduler's arguments: those still to parse, and those parsed.
    private struct Arguments {
        var call: CallText
        var taken: [(name: String, value: String, usual: String)] = []

        mutating func take<Value: StudyValue & Comparable>(
            _ name: String, _ usual: Value, in range: ClosedRange<Value>
        ) throws(StudyError) -> Value {
            let value = try call.take(name, usual, in: range)
            taken.append((name, value.text, usual.text))
            return value
        }

        mutating func take(_ name: String, _ usual: Bool) throws(StudyError) -> Bool {
            let value = try call.take(name, usual)
            taken.append((name, value.text, usual.text))
            return value
        }

        mutating func tuning() throws(StudyError) -> StealTuning {
            let usual = StealTuning.standard
            return StealTuning(
                slope: try take("slope", usual.slope, in: .zero ... .seconds(10)),
                jitter: try take("jitter", usual.jitter, in: .zero ... .seconds(1)),
                candidates: UInt32(
                    try take("candidates", Int(usual.candidates), in: 1...1_000_000)),
                rankDelay: try take("rankDelay", usual.rankDelay, in: .zero ... .seconds(10)))
        }
    }

    /// The steal policy `usual`, tuned by `arguments`; a policy that accepts no arguments keeps its
    /// defaults.
    private static func policy(
        _ usual: StealPolicy, _ arguments: inout Arguments
    ) throws(StudyError) -> StealPolicy {
        switch usual.name {
        case "proportional": return .proportional(try arguments.tuning())
        case "quadratic": return .quadratic(try arguments.tuning())
        case "capped":
            let share = try arguments.take("share", 0.5, in: 0.0...1)
            return .capped(at: share, try arguments.tuning())
        case "dChoices":
            let d = UInt32(try arguments.take("d", 2, in: 1...1_000_000))
            let late = try arguments.take(
                "late", Duration.milliseconds(200), in: .zero ... .seconds(10))
            return .dChoices(d: d, late: late, try arguments.tuning())
        case "random":
            return .random(
                upTo: try arguments.take(
                    "bound", Duration.milliseconds(40), in: .zero ... .seconds(10)))
        case "memoryless":
            return .memoryless(
                mean: try arguments.take(
                    "mean", Duration.milliseconds(20), in: .zero ... .seconds(1)))
        case "binPacking": return .binPacking(try arguments.tuning())
        case "spread": return .spread(try arguments.tuning())
        default: return usual
        }
    }

    private static func reference(
        _ arguments: inout Arguments
    ) throws(StudyError) -> Reference? {
        switch arguments.call.name {
        case "central": return .central
        case "centralDRF": return .centralDRF
        case "centralEASY":
            var rules = BackfillQueue.Rules()
            rules.isByShare = try arguments.take("shares", false)
            rules.depth = try arguments.take("depth", 1, in: 1...BackfillQueue.lookAheadMax)
            rules.packs = try arguments.take("pack", false)
            return .centralEASY(rules)
        case "centralData":
            return .centralData(
                wait: try arguments.take("wait", Duration.zero, in: .zero ... .seconds(3_600)))
        case "lateBinding":
            return .lateBinding(ratio: try arguments.take("ratio", 2, in: 1...1_000))
        case "batchSampling":
            return .batchSampling(ratio: try arguments.take("ratio", 2, in: 1...1_000))
        case "perTaskSampling":
            return .perTaskSampling(d: try arguments.take("d", 2, in: 1...1_000))
        case "randomPlacement": return .randomPlacement
        default: return nil
        }
    }
}
