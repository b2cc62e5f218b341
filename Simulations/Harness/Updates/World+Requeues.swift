import Cluster
import Model
import NodeInspection

/// Simulated Slurm jobs that requeue themselves at the end of their first rounds.
struct RequeueWorkload {
    var random: SeededGenerator
    let isOn: Bool
    /// For each job's container, how often the job had been restarted, and the rule that it was told.
    var containers: [ContainerID: (restarts: UInt32, rule: RequeueRule)] = [:]

    /// The share of plain tasks that become such jobs.
    static let taskShare = 0.3
    /// How often a job requeues itself.
    static let restartsMax: UInt32 = 2

    /// Seeds a separate generator, so that requeues do not affect the run's other draws.
    init(_ scenario: Scenario) {
        random = SeededGenerator(seed: scenario.seed ^ 0x7265_7175_6575_6521)
        isOn = random.happens(scenario.requeueChance)
    }
}

/// The invariants of requeues: a node that knows of a hold sends the job through the queue, and the
/// next attempt has the job's files, or says that it lacks them.
extension World {
    /// How long a daemon that has just started may take to review its jobs, in nanoseconds.
    private static let reviewDelayMax: Int64 = 10_000_000_000

    /// Decides whether a task is a job that requeues itself.
    func planRequeues(of number: Int) {
        let spec = clients.jobs[number].spec
        guard requeues.isOn, spec.command[0] == "sleep", spec.array == nil,
            spec.ranks == nil, spec.checkpoint == nil, spec.timeout == nil, spec.attemptsMax == nil,
            spec.restart == .onNodeLoss, requeues.random.happens(RequeueWorkload.taskShare)
        else { return }
        clients.jobs[number].spec.command.insert(TaskClient.supervisor, at: 0)
        clients.jobs[number].spec.environment.append("MAGPIE_SLURM_REQUEUES=1000")
    }

    /// Records a job's rule, and checks what its container is created with.
    func checkRequeues(_ command: ContainerCommand, on id: ContainerID, of machine: Machine) {
        guard requeues.isOn else { return }
        switch command {
        case .create(let spec, _) where spec.isSupervisedJob:
            let prefix = "SLURM_RESTART_COUNT="
            let count = spec.environment.last { $0.hasPrefix(prefix) }?.dropFirst(prefix.count)
            requeues.containers[id] = (count.flatMap { UInt32($0) } ?? 0, .inPlace)
            checkCarriedFiles(in: spec, id, on: machine)
        case .setRequeueRule(let rule):
            requeues.containers[id]?.rule = rule
            guard scenario.holdsRunningJobs, updates.isOn, rule == .inPlaceUntilLimit,
                let number = jobNumber(owning: id.task)
            else { break }
            queue.insert(.client(.update(number)), at: now + 1_000_000)
            queue.insert(.client(.release(number)), at: now + 3_000_000_000)
        default: break
        }
    }

    /// Turns a job's own exit into a requeue, if it has a round left and its rule says so.
    func requeue(insteadOf step: VirtualRuntime.Step, on machine: Machine) -> Bool {
        guard let job = requeues.containers[step.id], job.restarts < RequeueWorkload.restartsMax,
            let container = machine.runtime[step.id],
            step.event == .exited(container.behaviour.exit),
            container.phase == .running, container.endCause == nil, container.frozenSince == nil,
            !container.hasExitedBeforeStop
        else { return false }
        guard job.rule == .throughQueue else {
            if job.rule == .inPlaceUntilLimit, machine.startedAt + Self.reviewDelayMax < now,
                machine.node?.record(of: step.id.task)?.spec.isHeld == true
            {
                checker.fail(
                    "\(machine.name) restarts \(step.id) in place, although it is held", at: now)
            }
            return false
        }
        let cause = EndCause.requeued(restarts: job.restarts + 1)
        guard let end = machine.runtime.kill(step.id, because: cause) else { return false }
        count(.requeued)
        advance(machine, end, killedBecause: cause)
        return true
    }

    /// Lets a job fail whose requeue has left files that could not be stored; no other requeue may.
    func noteUnstoredRequeue(of id: ContainerID, on machine: Machine) {
        guard let container = machine.runtime[id], container.endCause?.isRequeue == true,
            case .ended(.exited(let exit)) = container.phase
        else { return }
        checker.exited(id.task, with: exit, because: nil)
    }

    /// The trees of a job's last requeue, which its next attempt needs.
    func carriedTrees(of task: TaskID, on machine: Machine) -> [BlobDigest] {
        machine.node?.record(of: task)?.lastRequeue.map {
            CarriedFiles($0.outputs).trees.map(\.digest)
        } ?? []
    }

    /// Checks a new attempt against the last requeue that any node which runs knows of.
    private func checkCarriedFiles(in spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard let files = spec.files, let record = machine.node?.record(of: id.task),
            !spec.environment.contains(where: { $0.hasPrefix("MAGPIE_SLURM_MISSING=") }),
            let last = machines.compactMap({ $0.node?.record(of: id.task)?.lastRequeue })
                .filter({ $0.token < id.token }).max(by: { $0.token < $1.token }),
            // A node that knows the attempt only as lost starts the job as after any lost node.
            record.row(last.token).map({ $0 == last }) ?? true
        else { return }
        let wanted = CarriedFiles(last.outputs)
        guard files.carried == wanted, wanted.trees.allSatisfy({ machine.blobs.has($0.digest) })
        else {
            return checker.fail(
                "\(machine.name) created \(id) without the files of its requeue", at: now)
        }
        if !wanted.trees.isEmpty { count(.carried) }
    }
}
