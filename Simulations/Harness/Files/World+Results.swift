import Cluster
import Model

/// Checks that a node drops the last copy of an unfetched result only when the result expires or
/// nothing else can free space, and that the task records the loss.
extension World {
    // MARK: Disks and clients

    /// Reports a small disk's free space to its node; other programs' usage varies at random.
    func reportDisk(of machine: Machine) {
        guard results.disk != nil else { return }
        if isSafetyPhase, results.random.happens(0.05) {
            machine.blobs.foreignBytes = UInt64(
                results.random.index(below: ResultWorkload.foreignBytesMax))
        }
        guard let disk = disk(of: machine) else { return }
        if disk.freeBytes < disk.floorBytes * 2 + disk.totalBytes / 5 {
            treeChecker.nearlyFilled(machine.index)
        }
        tell(machine, .blobs(.disk(disk)))
    }

    /// Sometimes marks the results of a task or of an array's ended chunks as fetched or discarded.
    func mayRelease(_ job: Job, on machine: Machine) {
        guard job.hasFiles, results.random.happens(0.35) else { return }
        var marking = ResultMarking(.discarded, of: job.id)
        var tasks = [job.id]
        if results.random.happens(0.8) {
            tasks = endedParts(of: job).filter { _ in results.random.happens(0.8) }
            let trees = tasks.compactMap { outputChecker.outputs(of: $0)?.files?.digest }
            marking = ResultMarking(.fetched, of: job.id, trees: Set(trees))
        }
        results.released.formUnion(tasks)
        count(.resultReleased)
        ask(machine, .markResults(marking), for: .meddle)
    }

    // MARK: Checks

    /// Checks that a node removes a result's last copy only if nothing else could free space.
    func checkRemovals(among trees: [BlobDigest], by machine: Machine) {
        for tree in trees {
            checkOutdating(of: tree, by: machine)
            guard let (task, _) = awaitedOwner(of: tree, on: machine),
                let keeping = status(of: task, on: machine)?.keeping
            else { continue }
            guard keeping.summary.tally.sum(where: { $0 == .removed }).count > 0 else { continue }
            results.told[tree] = results.told[tree] == true || machine.disk.isFull
            guard !disks.contains(where: { $0 !== machine && $0.blobs.has(tree) }),
                !results.damaged.contains(tree), hasRoomWithoutResults(machine)
            else { continue }
            checker.fail(
                "\(machine.name) removed the result \(tree.short), although other trees could "
                    + "make room", at: now)
        }
    }

    /// Checks that only a scheduled run's result is dropped as outdated.
    private func checkOutdating(of tree: BlobDigest, by machine: Machine) {
        guard case .outputs(let id)? = files.library.source(of: tree),
            let run = status(of: id.task, on: machine), run.keeping.summary.tally.fate == .outdated
        else { return }
        guard run.spec.owningSchedule == nil else { return count(.resultOutdated) }
        checker.fail("\(machine.name) dropped the result of task \(run.id) as outdated", at: now)
    }

    /// Checks that when an unfetched result's last copy is dropped, its task records the loss.
    func checkLastCopy(of tree: BlobDigest, droppedBy machine: Machine, since arrival: Int64) {
        guard machine !== duplicateNode, let (task, job) = awaitedOwner(of: tree, on: machine)
        else {
            return
        }
        guard !disks.contains(where: { $0.blobs.has(tree) }) else {
            return count(.spareCopyDropped)
        }
        if results.told[tree] != nil {
            results.gone.append(tree)
            return count(.resultRemoved)
        }
        // Allow the drop if the node relied on another copy, which a fault may have destroyed.
        guard !results.damaged.contains(tree), lastLoss < arrival, !isExcused(job),
            !treeChecker.wasAway(machine.index)
        else { return }
        checker.fail(
            "\(machine.name) dropped the last copy of the unfetched result \(tree.short), and task "
                + "\(task) does not say so", at: now)
    }

    /// Describes a node that fails to report a result's removal, unless a lost disk excuses it.
    var untoldRemoval: String? {
        for tree in results.gone where results.told[tree] == false {
            for machine in machines {
                guard let (task, job) = awaitedOwner(of: tree, on: machine), !isExcused(job),
                    lastLoss < job.submitted ?? 0,
                    let tally = status(of: task, on: machine)?.keeping.summary.tally,
                    tally.sum(where: { $0 != .unfetched }).count == 0
                else { continue }
                return "\(machine.name) does not say that the result of task \(task) was removed"
            }
        }
        return nil
    }

    /// Whether a task or array has committed outputs that no client has fetched or discarded.
    func hasAwaitedOutputs(_ task: TaskID) -> Bool {
        guard let job = job(of: task), !results.released.contains(task) else { return false }
        return endedParts(of: job).contains {
            !results.released.contains($0) && outputChecker.outputs(of: $0)?.committed.files != nil
        }
    }

    // MARK: Helpers

    func disk(of machine: Machine) -> DiskRoom? {
        guard var disk = results.disk else { return nil }
        let others =
            machine.blobs.foreignBytes + keptBytes(on: machine) + machine.blobs.writers.usedBytes
        disk.taskBytes = machine.blobs.writers.usedBytes
        disk.beingRead = Set(
            machine.blobs.writers.watch.snapshots.filter { $1.readUntil > now }.keys)
        disk.freeBytes -= min(disk.freeBytes, machine.blobs.usedBytes + others)
        return disk
    }

    private func endedParts(of job: Job) -> [TaskID] {
        guard let ledger = arrayChecker.ledgers[job.id] else { return [job.id] }
        return ledger.closes.keys.sorted().map(arrayChecker.parts(of: job.id).id(ofChunk:))
    }

    private func status(of task: TaskID, on machine: Machine) -> TaskStatus? {
        let chunk = arrayChecker.chunk(of: task)
        return machine.node?.ask { chunk.flatMap($0.chunk) ?? $0.task(task) }
    }

    /// The task or chunk for which `tree` is an unfetched result (outputs or last checkpoint), if
    /// any.
    private func awaitedOwner(of tree: BlobDigest, on machine: Machine) -> (TaskID, Job)? {
        let task: TaskID
        switch files.library.source(of: tree) {
        case .outputs(let id):
            task = id.task
            guard outputChecker.outputs(of: task)?.committed.files?.digest == tree else {
                return nil
            }
        case .checkpoint(let id, _, _):
            task = id.task
            guard let status = status(of: task, on: machine), status.state.isTerminal,
                status.state != .complete, status.checkpoint?.tree.digest == tree
            else { return nil }
        default: return nil
        }
        guard let job = job(owning: task), job.isAcknowledged, !checker.isCollected(job.id),
            results.released.isDisjoint(with: [task, job.id])
        else { return nil }
        return (task, job)
    }

    /// Whether evicting ended tasks' inputs and fetched outputs would free enough space.
    private func hasRoomWithoutResults(_ machine: Machine) -> Bool {
        guard let disk = disk(of: machine) else { return true }
        let evictable = machine.blobs.inventory.filter { tree in
            switch files.library.source(of: tree.digest) {
            case .inputs:
                let jobs = clients.jobs.filter { $0.uploads.contains { $0.digest == tree.digest } }
                return jobs.allSatisfy { machine.node?.hasEnded($0.id) == true }
            case .outputs(let id):
                return need(of: tree.digest, on: machine) == .outputs
                    && status(of: id.task, on: machine)?.keeping.summary.tally.fate == .fetched
            default: return false
            }
        }.reduce(0) { $0 + $1.diskBytes }
        let rest = machine.blobs.usedBytes - evictable
        // A program that fills the disk must be stopped instead.
        let written = disk.freeBytes >= disk.leastBytes ? disk.taskBytes : 0
        return disk.freeBytes + evictable + written >= disk.floorBytes
            + min(rest / 4, disk.totalBytes / 10)
            && !(disk.isBudgetStrict && rest > files.budgetBytes)
    }
}
