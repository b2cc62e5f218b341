import Cluster
import Model

/// Events that a run counts to show that it exercised the task options for Slurm, such as
/// dependencies between array members.
package enum MemberActivity: CaseIterable, Sendable {
    /// A dependent started while its parent had started and not ended.
    case startedBesideParent
    /// An array member started after the parent array's member with the same index succeeded.
    case startedAfterMember
    /// An array member was closed because the member with the same index in the parent array did
    /// not succeed.
    case closedAfterMember
    /// A client canceled a single waiting array member.
    case canceledAlone
    /// A task that excludes a node by name has started.
    case avoidedNode
}

/// Adds `start` and `member` dependencies and node exclusions to tasks, and cancels single array
/// members.
///
/// It has its own random generator, so it does not affect the run's other random choices.
struct MemberWorkload {
    var random: SeededGenerator
    let isOn: Bool
    /// The chunks that a client has asked to cancel.
    var canceled: Set<ChunkID> = []
    /// The tasks and chunks whose programs have started.
    var started: Set<TaskID> = []

    init(_ scenario: Scenario) {
        random = SeededGenerator(seed: scenario.seed ^ 0x6D65_6D62_6572_7321)
        isOn = random.happens(scenario.memberChance)
    }
}

extension World {
    /// Changes some of a task's dependency conditions, and plans cancels of its array members.
    func equipMembers(of job: inout Job, at due: Int64) {
        guard members.isOn, !job.isHuge, job.spec.retried.isEmpty else { return }
        let isSingly = job.spec.array?.chunkSize == 1
        for (index, old) in job.spec.dependencies.enumerated() where old.upload == nil {
            if isSingly, self.job(of: old.parent)?.spec.array?.chunkSize == 1 {
                job.spec.dependencies[index].condition = .member
            } else if members.random.happens(0.4) {
                job.spec.dependencies[index].condition = .start
            }
        }
        // Exclude a machine only if there are at least three, so that every majority still has one
        // that can run the task.
        if machines.count > 2, job.spec.software == nil, job.spec.ranks == nil,
            members.random.happens(0.1)
        {
            job.spec.constraints = ["\(NodeConstraint(names: [machines[0].name], excludes: true))"]
        }
        guard isSingly, let count = job.spec.array?.chunkCount else { return }
        for _ in 0..<3 {
            let chunk = ChunkID(array: job.id, number: members.random.index(below: count))
            let delay = members.random.duration(upTo: .seconds(3)).nanoseconds
            queue.insert(.client(.cancelMember(chunk)), at: due + delay)
        }
    }

    func cancel(member chunk: ChunkID) {
        guard let machine = anyMember() else { return }
        members.canceled.insert(chunk)
        arrayChecker.identify(
            arrayChecker.parts(of: chunk.array).id(ofChunk: chunk.number), as: chunk)
        ask(machine, .cancelMember(chunk), for: .meddle)
    }

    /// Checks that a starting container obeys its task's node exclusions, and its `start` and
    /// `member` dependencies.
    func checkProgress(before id: ContainerID, on machine: Machine) {
        guard members.isOn, let job = job(owning: id.task) else { return }
        members.started.insert(id.task)
        let subject = "\(id) started on \(machine.name)"
        if !job.spec.constraints.isEmpty {
            counts.members.insert(.avoidedNode)
            if machine === machines[0] { checker.fail("\(subject), which it excludes", at: now) }
        }
        for parent in job.parents(.start) where arrayChecker.close(of: parent) == nil {
            counts.members.insert(.startedBesideParent)
            let names = arrayChecker.parts(of: parent)
            let count = arrayChecker.ledgers[parent]?.spec.chunkCount
            let isReady = (0..<(count ?? 1)).allSatisfy { number in
                let part = count == nil ? parent : names.id(ofChunk: number)
                return members.started.contains(part) || arrayChecker.close(of: part) != nil
            }
            if !isReady { checker.fail("\(subject) before its parent \(parent) did", at: now) }
        }
        guard let chunk = arrayChecker.chunk(of: id.task), !job.parents(.member).isEmpty else {
            return
        }
        counts.members.insert(.startedAfterMember)
        if lacksCounterpart(chunk, job) {
            checker.fail("\(subject) although its counterpart has not succeeded", at: now)
        }
    }

    /// Whether `outcome` cancels an array member that has not started; if so, also checks that the
    /// cancel had a valid reason.
    func isMemberCancel(_ outcome: TaskOutcome, of chunk: ChunkID, _ job: Job) -> Bool {
        guard case .memberCanceled = outcome.reason.cause else {
            return !job.parents(.member).isEmpty && isEndedByParents(job, outcome)
        }
        if members.canceled.contains(chunk) {
            counts.members.insert(.canceledAlone)
        } else if lacksCounterpart(chunk, job) {
            counts.members.insert(.closedAfterMember)
        } else {
            checker.fail("the lock closed \(name(chunk)) as canceled, without a cause", at: now)
        }
        return true
    }

    private func lacksCounterpart(_ chunk: ChunkID, _ job: Job) -> Bool {
        guard let index = job.spec.array?.indices[chunk.number] else { return false }
        return job.parents(.member).contains { parent in
            let ledger = arrayChecker.ledgers[parent]
            guard let number = ledger?.spec.indices.position(of: index) else {
                return arrayChecker.close(of: parent)?.kind != .complete
            }
            return ledger?.closes[number]?.kind != .complete
        }
    }
}

extension Job {
    fileprivate func parents(_ condition: Dependency.Condition) -> [TaskID] {
        spec.dependencies.filter { $0.condition == condition }.map(\.parent)
    }
}
