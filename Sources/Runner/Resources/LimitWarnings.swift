import Model
import Synchronization

/// Words the warning for a best-effort task that runs without a limit that its user has set.
final class LimitWarnings: Sendable {
    private let node: String
    /// The arrays that were warned lately; a client that follows one prints all members' output.
    private let arrays = Mutex<[TaskID]>([])

    private static let limits: [(name: String, option: String, kind: UnnamedLimits)] = [
        ("CPU", "--cpus", .cpu), ("memory", "--memory", .memory), ("processes", "--pids", .pids),
        ("disk", "--disk", []),
    ]
    private static let arraysMax = 64
    /// The variable from which a job's supervisor copies a warning to the job's error file.
    private static let jobVariable = "MAGPIE_SLURM_NOTICE"

    init(node: String) { self.node = node }

    /// Gives a Slurm job's supervisor the warning, if `--mem` will not be enforced.
    func prepare(job spec: TaskSpec, in plan: inout ContainerPlan, hasGroups: Bool) {
        guard spec.isSupervisedJob, Rank(plan.spec)?.isIdle != true, !hasGroups,
            let text = jobText(spec)
        else { return }
        plan.spec.environment = BundleWriter.merge(
            plan.spec.environment, ["\(Self.jobVariable)=\(text)"])
    }

    /// The warning for a task's log, if it is due one; `missing` lists the unenforced limits.
    func text(for spec: TaskSpec, isJob: Bool, missing: [String]) -> String? {
        if let cap = spec.memoryCapBytes, missing.contains("memory") {
            return isFirstOfArray(spec)
                ? "\(node) cannot enforce your limit of memory, \(LimitKind.memory.number(cap)), "
                    + "so the task may use more" : nil
        }
        guard !isJob else {
            let isTold = spec.environment.contains { $0.hasPrefix("\(Self.jobVariable)=") }
            return missing.contains("memory") && !isTold ? jobText(spec) : nil
        }
        let unnamed: UnnamedLimits = spec.asksForLimits ? spec.unnamedLimits : .all
        let options = Self.limits
            .filter { missing.contains($0.name) && unnamed.isDisjoint(with: $0.kind) }
            .map { $0.option }
        guard !options.isEmpty, isFirstOfArray(spec) else { return nil }
        return "\(node) cannot enforce \(options.joined(separator: " or ")), so the task may use "
            + "more; to run only on nodes that can, leave out --best-effort, also in magpie.toml"
    }

    /// Every job reserves CPUs, whether or not its user has asked, so only memory is reported.
    private func jobText(_ spec: TaskSpec) -> String? {
        spec.unnamedLimits.contains(.memory)
            ? nil
            : "\(node) cannot enforce --mem, so the job may use more; to run elsewhere, add "
                + "--exclude=\(node)"
    }

    private func isFirstOfArray(_ spec: TaskSpec) -> Bool {
        guard let array = spec.chunk?.array else { return true }
        return arrays.withLock { arrays in
            guard !arrays.contains(array) else { return false }
            arrays = Array(arrays.suffix(Self.arraysMax - 1)) + [array]
            return true
        }
    }
}
