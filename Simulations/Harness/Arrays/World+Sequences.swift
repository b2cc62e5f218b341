import Cluster
import Model
import NodeInspection

/// The things that a run with sequences should cover.
package enum SequenceActivity: Sendable, CaseIterable {
    /// A member has started from the files of an earlier one.
    case memberContinued
    /// A schedule's run has started from the files of an earlier one.
    case runContinued
    /// A run has got another version of a data set than its schedule was added with.
    case dataRenewed
    /// A task has taken the files of an array that did not succeed.
    case failedArrayImported
}

/// The invariants of sequences, checked against the lock's closes.
extension World {
    /// Makes an array that runs one chunk at a time a sequence, and lets a task take the files of each array that it waits for.
    func equipSequence(of job: inout Job) {
        guard scenario.hasSequences else { return }
        job.spec.isSequence = job.spec.array?.parallelMax == 1 && job.spec.files != nil
        for (index, dependency) in job.spec.dependencies.enumerated()
        where [.any, .failure].contains(dependency.condition) {
            let parent = self.job(of: dependency.parent)?.spec
            if parent?.array != nil, parent?.files != nil {
                job.spec.dependencies[index].upload = ""
            }
        }
    }

    /// Makes a schedule a sequence with a data set; it gets no manual run, which a partition may hide.
    func equipSequence(of schedule: inout ScheduleLedger) {
        guard scenario.hasSequences else { return }
        (schedule.spec.files, schedule.runNowAt) = (TaskFiles(inputs: nil), nil)
        schedule.spec.isSequence = true
        schedule.spec.data = [DataMount(name: DataWorkload.lastingName, path: "/data")]
    }

    /// Checks that a member or a run is created with the files of the one before it.
    func checkSequence(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard spec.isSequence, let outputs = predecessor(of: spec, id.task) else { return }
        let wanted = CarriedFiles(outputs, isOfSequence: true)
        guard spec.files?.carried == wanted,
            wanted.trees.allSatisfy({ machine.blobs.has($0.digest) })
        else {
            return checker.fail(
                "\(machine.name) created \(id) without the files of its predecessor", at: now)
        }
        guard !wanted.trees.isEmpty else { return }
        counts.sequences[spec.chunk == nil ? .runContinued : .memberContinued, default: 0] += 1
    }

    /// Checks that the node which writes a run gives it the version of a data set that it has as current.
    func checkVersions(ofNewRun run: TaskID, _ spec: TaskSpec, on machine: Machine) {
        guard let mount = spec.data.first, let schedule = spec.owningSchedule,
            let node = machine.node
        else { return }
        guard mount.tree == node.ask({ $0.dataSets.current(mount.name)?.tree }) else {
            return checker.fail("\(machine.name) gave run \(run) an outdated data set", at: now)
        }
        if mount.tree != node.ask({ $0.spec(of: schedule)?.data.first?.tree }) {
            counts.sequences[.dataRenewed, default: 0] += 1
        }
    }

    /// Whether a run has failed for missing inputs, and no machine that is present has one of them.
    func hasLostInputs(_ run: TaskSpec, of schedule: ScheduleLedger, _ outcome: TaskOutcome) -> Bool
    {
        guard case .inputsMissing = outcome.reason.cause else { return false }
        let present = machines.filter { !absentees.contains($0.index) }
        return (run.dataTrees + CarriedFiles(schedule.lastOutputs).trees).contains { tree in
            !present.contains { $0.blobs.has(tree.digest) }
        }
    }

    /// Whether a member of a sequence could not store the files that the next one needs.
    func hasMemberWithoutOutputs(_ job: Job) -> Bool {
        job.spec.isSequence && memberOutputs(of: job.id).contains { $0.failure != nil }
    }

    /// The trees that the next member of a sequence starts from.
    func sequenceTrees(of job: Job) -> [BlobDigest] {
        guard job.spec.isSequence, let last = memberOutputs(of: job.id).last else { return [] }
        return CarriedFiles(last).trees.map(\.digest)
    }

    /// What a task must start from; `nil` if it need not continue anything, or has ended already.
    private func predecessor(of spec: TaskSpec, _ task: TaskID) -> AttemptOutputs? {
        guard arrayChecker.close(of: task) == nil else { return nil }
        if let chunk = spec.chunk {
            return memberOutputs(of: chunk.array, below: chunk.number).last ?? AttemptOutputs()
        }
        guard let (number, _) = timed.runs[task], case let schedule = timed.schedules[number],
            schedule.spec.schedule?.overlap == .forbid, arrayChecker.close(of: schedule.id) == nil
        else { return nil }
        return schedule.lastOutputs
    }

    /// The outputs of the chunks that have left any, after those of the arrays that this one retries.
    private func memberOutputs(of array: TaskID, below end: Int = .max) -> [AttemptOutputs] {
        var all: [AttemptOutputs] = []
        for source in sources(of: array) {
            let closes = arrayChecker.ledgers[source]?.closes ?? [:]
            let numbers = closes.keys.filter { source != array || $0 < end }
            all += numbers.sorted().compactMap { closes[$0]?.storedOutputs }
        }
        return all.filter { !CarriedFiles($0).trees.isEmpty || $0.failure != nil }
    }
}
