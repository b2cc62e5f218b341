import Cluster
import Model

/// Simulated clients that submit arrays and dependency graphs, cancel in bulk, and read results.
extension World {
    /// How many of an array's chunks a client reads at a time.
    private static let readChunkCount = 4

    /// Plans arrays, dependency graphs and bulk cancels; returns how many plain tasks they replace.
    func planArrays() -> Int {
        guard arrays.share > 0 else { return 0 }
        let budget = Int(Double(scenario.taskCount) * arrays.share)
        var spent = 0
        for size in arrays.rareSizes { spent += plan([[], [0]], firstSize: size) }
        while spent < budget {
            let isLone = arrays.random.happens(0.3)
            spent += plan(isLone ? [[]] : arrays.graph(), firstSize: isLone ? .ordinary : nil)
        }
        for label in ArrayWorkload.labels where arrays.random.happens(0.6) {
            let delay = arrays.random.duration(upTo: scenario.safetyPhase).nanoseconds
            queue.insert(.client(.cancelLabel(label)), at: now + delay)
        }
        return min(spent, scenario.taskCount - (arrays.share < 1 ? scenario.taskCount / 4 : 0))
    }

    /// Plans the tasks of one dependency graph; returns about how many containers they need.
    private func plan(_ graph: [[Int]], firstSize: ArrayWorkload.Size?) -> Int {
        let end = now + scenario.safetyPhase.nanoseconds
        var due = now + arrays.random.duration(upTo: scenario.safetyPhase * 0.8).nanoseconds
        var planned: [Job] = []
        let sharesFiles = arrays.random.happens(0.4)
        for parents in graph {
            var job = drawJob(at: due)
            if sharesFiles, job.spec.files == nil, arrays.random.happens(0.6) {
                job.spec.files = TaskFiles(inputs: nil)
                if job.spec.command.last != Behaviour.verboseFlag, arrays.random.happens(0.6) {
                    job.spec.command.append(Behaviour.verboseFlag)
                }
            }
            job.spec.dependencies = parents.map {
                checkpoints.take(from: planned[$0], by: arrays.dependency(on: planned[$0]))
            }
            let drawnSize: ArrayWorkload.Size? = arrays.random.happens(0.25) ? .ordinary : nil
            if let size = (planned.isEmpty ? firstSize : nil) ?? drawnSize {
                makeArray(of: &job, size)
            }
            let number = plan(job, at: due)
            planCancel(of: number, after: due)
            planRetry(of: number, after: due)
            planned.append(job)
            // Sometimes pause for long, so that a dependent is submitted after its parents have
            // ended, or just before they are collected.
            let pause: Duration = arrays.random.happens(0.1) ? .seconds(20) : .milliseconds(600)
            due = min(end, due + arrays.random.duration(upTo: pause).nanoseconds)
        }
        return planned.reduce(0) { $0 + ($1.isHuge ? 20 : $1.spec.array?.chunkCount ?? 1) }
    }

    private func makeArray(of job: inout Job, _ size: ArrayWorkload.Size) {
        let isLong = arrays.random.happens(clients.longTaskShare)
        arrays.makeArray(
            of: &job.spec, size, runTime: isLong ? scenario.leaseLength * 3 : .seconds(5))
        guard var array = job.spec.array else { return }
        if array.chunkSize > 1 || size != .ordinary { job.spec.checkpoint = nil }
        if array.indices.first != 0, arrays.random.happens(0.25) {
            array.entries = files.drawUpload()
            job.spec.array = array
        }
        arrayChecker.add(job.id, array)
    }

    private func planCancel(of number: Int, after due: Int64) {
        let job = clients.jobs[number]
        guard job.spec.array != nil, job.isHuge || arrays.random.happens(0.12) else { return }
        let delay = arrays.random.duration(upTo: .seconds(job.isHuge ? 1 : 5)).nanoseconds
        queue.insert(.client(job.isHuge ? .insist(number) : .cancel(number)), at: due + delay)
    }

    /// Cancels a huge array repeatedly until it ends, since a cancel can be lost with a node's
    /// disk.
    func insistOnCancel(of number: Int) {
        let id = clients.jobs[number].id
        guard arrayChecker.close(of: id) == nil else { return }
        queue.insert(.client(.insist(number)), at: now + 2_000_000_000)
        guard let machine = anyMember() else { return }
        clients.jobs[number].isCancelRequested = true
        ask(machine, .cancel(id), for: .cancel(number))
    }

    // MARK: Dependencies

    /// Whether a node lacks one of a task's parents.
    func lacksParent(of spec: TaskSpec, _ machine: Machine) -> Bool {
        spec.dependencies.contains { machine.node?.task($0.parent) == nil }
    }

    /// Records that a new dependent task was submitted to a node that does not know one of the
    /// task's parents.
    func noteDependent(
        _ request: RequestID, _ spec: TaskSpec, as task: TaskID?, at machine: Machine
    ) {
        guard lacksParent(of: spec, machine), task.flatMap({ machine.node?.task($0) }) == nil
        else { return }
        arrayChecker.withUnknownParent.insert(request)
    }

    /// Checks that a node refuses a dependent whose parents it does not know.
    func checkParentsKnown(_ request: RequestID, _ reply: NodeReply, by machine: Machine) {
        guard arrayChecker.withUnknownParent.remove(request) != nil else { return }
        guard case .submitted(let task, _) = reply else { return count(.refusedForUnknownParent) }
        checker.fail("\(machine.name) accepted task \(task) with an unknown parent", at: now)
    }

    // MARK: Bulk cancels

    func cancel(label: String) {
        guard let machine = anyMember() else { return }
        // For the last label, cancel only one submitter's tasks, to test that other submitters'
        // tasks survive.
        let first = clients.jobs.first { $0.spec.labels == [label] }
        let submitter = label == ArrayWorkload.labels.last ? first?.spec.submitter : nil
        ask(
            machine, .cancelMatching(TaskFilter(labels: [label]), submitter: submitter),
            for: .bulkCancel)
    }

    /// Records that a bulk cancel reached a node, and that cancellation is now requested for each
    /// submitted task that matches `filter`.
    func noteBulkCancel(
        _ request: RequestID, _ filter: TaskFilter, of submitter: String?, at machine: Machine
    ) {
        var open: [TaskID] = []
        for (number, job) in clients.jobs.enumerated()
        where job.submitted != nil && filter.labels == job.spec.labels
            && (submitter == nil || job.spec.submitter == submitter)
        {
            clients.jobs[number].isCancelRequested = true
            if machine.node?.task(job.id)?.state.isTerminal == false { open.append(job.id) }
        }
        arrayChecker.bulkTargets[request] = open
    }

    /// Checks that a bulk cancel's reply lists all open matching tasks, and records each as
    /// canceled.
    func canceledInBulk(_ request: RequestID, _ tasks: [TaskID], by machine: Machine) {
        for task in arrayChecker.bulkTargets.removeValue(forKey: request) ?? []
        where !tasks.contains(task) && machine.node?.task(task)?.state.isTerminal == false {
            checker.fail("\(machine.name) left task \(task) out of a bulk cancel", at: now)
        }
        for task in tasks {
            guard let number = clients.number(of: task), clients.jobs[number].isCancelRequested
            else {
                return checker.fail("\(machine.name) canceled \(task) in bulk by mistake", at: now)
            }
            cancelAccepted(number, by: machine)
            count(.canceledInBulk)
        }
    }

    // MARK: Results

    /// Asks a node for the output files and logs of a few of an array's ended chunks.
    func readChunks(of array: TaskID, on machine: Machine) {
        let closed = arrayChecker.ledgers[array]?.closes.keys.sorted() ?? []
        let parts = arrayChecker.parts(of: array)
        let known = closed.filter {
            outputChecker.outputs(of: parts.id(ofChunk: $0))?.trees.isEmpty == false
        }
        for number in known.shuffled(using: &arrays.random).prefix(World.readChunkCount) {
            readResults(of: parts.id(ofChunk: number), on: machine) { token in
                .readChunkLog(
                    ChunkID(array: array, number: number),
                    attempt: arrays.random.happens(0.5) ? token : nil, from: .at(.beginning),
                    waitAtMost: .zero)
            }
        }
    }

    func count(_ activity: ArrayActivity) { counts.arrays[activity, default: 0] += 1 }
}
