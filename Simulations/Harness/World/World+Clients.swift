import Cluster
import Model

/// Simulated clients' requests, and the checks of the replies.
extension World {
    /// Asks a node something on a client's behalf.
    func ask(_ machine: Machine, _ request: NodeRequest, for purpose: Clients.Purpose) {
        lastRequest += 1
        let id = RequestID(lastRequest)
        clients.asked(
            id, Clients.Pending(purpose: purpose, machine: machine.index, asked: now))
        queue.insert(
            .tell(machine.index, instance: machine.instance, .request(id, request)), at: now)
    }

    /// Records a request for later checks, just before its node handles it.
    func note(_ id: RequestID, _ request: NodeRequest, at machine: Machine) {
        switch request {
        case .submit(let spec, let task, _):
            noteDependent(id, spec, as: task, at: machine)
            noteLimit(on: id, spec, as: task, at: machine)
            noteArchitectures(for: task, at: machine)
        case .cancelMatching(let filter, let submitter, _):
            noteBulkCancel(id, filter, of: submitter, at: machine)
        default: break
        }
    }

    func perform(_ step: ClientStep) {
        switch step {
        case .submit(let number):
            clients.jobs[number].submitted = now
            submit(number)
        case .retry(let number): submit(number)
        case .cancel(let number): cancel(number)
        case .insist(let number): insistOnCancel(of: number)
        case .cancelMember(let chunk): cancel(member: chunk)
        case .cancelLabel(let label): cancel(label: label)
        case .retryArray(let number): retryArray(number)
        case .meddle(let number): meddle(number)
        case .lookAtFiles(let number): lookAtFiles(of: number)
        case .recoverLock: recoverLock()
        case .maintain: maintain()
        case .changeLimits: changeLimits()
        case .update(let number): update(number)
        case .release(let number): release(number)
        case .changeData: changeData()
        case .copyData(let tree, let index): copyData(tree, on: machines[index])
        case .importImage(let number): importImage(number)
        case .copyImage(let number, let machine): copyImage(number, on: machines[machine])
        case .forget(let node):
            queue.insert(.client(.forget(node)), at: now + 5_000_000_000)
            if let machine = anyMember() { ask(machine, .forget(node), for: .forget) }
        }
    }

    /// Any daemon that is up and a member; clients do not know which ones are cut off.
    func anyMember() -> Machine? {
        let up = machines.filter { $0.node?.isMember == true }
        return up.isEmpty ? nil : up[clients.random.index(below: up.count)]
    }

    private func submit(_ number: Int) {
        let job = clients.jobs[number]
        // If a task with dependencies is still unacknowledged after the cluster has settled, one of
        // its parents was lost. Stop resubmitting it.
        guard !job.isAcknowledged, auditStart == nil || job.spec.dependencies.isEmpty else {
            return
        }
        if checker.isCollected(job.id) {
            // The task has already ended and been collected, while the node that accepted it was
            // down. Do not resubmit it, since that would create a new task.
            return clients.jobs[number].isAcknowledged = true
        }
        if clients.retries { queue.insert(.client(.retry(number)), at: now + 3_000_000_000) }
        guard let machine = submissionTarget(of: job) else { return }
        clients.jobs[number].machine = machine.index
        guard upload(for: number, to: machine) else { return }
        ask(machine, .submit(job.spec, id: job.id, ack: job.ack), for: .submit(number))
    }

    /// The machine to send a submission to.
    ///
    /// If ended tasks are kept for only seconds, retries go to the same node. Otherwise the task
    /// could run elsewhere and be collected while the first node is down, and that node would bring
    /// the task back when it restarts.
    private func submissionTarget(of job: Job) -> Machine? {
        if let home = job.homes.first(where: { machines[$0].node?.isMember == true }) {
            return machines[home]
        }
        guard isCollecting, let known = job.machine else { return anyMember() }
        return machines[known].node?.isMember == true ? machines[known] : nil
    }

    private func cancel(_ number: Int) {
        let job = clients.jobs[number]
        guard !job.isCancelSettled else { return }
        queue.insert(.client(.cancel(number)), at: now + 2_500_000_000)
        guard job.isAcknowledged, let machine = anyMember() else { return }
        clients.jobs[number].isCancelRequested = true
        let request: NodeRequest = isInLists(number) ? .cancelAll([job.id]) : .cancel(job.id)
        ask(machine, request, for: .cancel(number))
    }

    private func meddle(_ number: Int) {
        guard let machine = anyMember() else { return }
        let task = clients.jobs[number].id
        let request: NodeRequest =
            clients.random.happens(0.7)
            ? .readLog(task, attempt: nil, from: .at(.beginning), waitAtMost: .seconds(2))
            : .signal(task, 2)
        ask(machine, request, for: .meddle)
    }

    // MARK: Answers

    func replied(_ request: RequestID, _ reply: NodeReply, by machine: Machine) {
        guard let entry = clients.answered(request) else {
            return checker.fail(
                "\(machine.name) answered request \(request.value) twice", at: now)
        }
        let wait = now - entry.asked
        // A leave has no time limit: it waits for tasks to end and partitions to heal.
        if wait > answerMax(for: entry.purpose), entry.purpose != .join, entry.purpose != .leave {
            checker.fail(
                "\(machine.name) answered request \(request.value) (\(entry.purpose)) late, after "
                    + "\(Trace.seconds(wait)) s", at: now)
        }
        checkParentsKnown(request, reply, by: machine)
        checkLimit(on: request, reply, by: machine)
        // Ignore an evicted node's reply: its peers ignore that node, so the client retries
        // elsewhere.
        guard !machine.isEvicted else { return }
        switch (entry.purpose, reply) {
        case (.submit(let number), .submitted(_, let copies)):
            acknowledged(number, copies: copies, by: machine, asked: entry.asked)
        case (.submit(let number), .refused(let refusal)):
            refused(clients.jobs[number], refusal, by: machine, asked: entry.asked)
        case (.files(let asked), _): replied(to: asked, reply, by: machine, asked: entry.asked)
        case (.cancel(let number), .accepted): cancelAccepted(number, by: machine)
        case (.update(let number, let update), .accepted): accepted(update, of: number, by: machine)
        case (.update(let number, let update), .updated(let refusals)):
            updatedInBulk(update, of: number, refusals: refusals, by: machine)
        case (.cancel(let number), .canceled(let tasks)):
            let id = clients.jobs[number].id
            if tasks == [id] { return cancelAccepted(number, by: machine) }
            let hasEnded = machine.node?.task(id)?.state.isTerminal == true
            if hasEnded { clients.jobs[number].isCancelSettled = true }
        case (.addSchedule(let number), _): replied(toAdding: number, reply, by: machine)
        case (.bulkCancel, .canceled(let tasks)): canceledInBulk(request, tasks, by: machine)
        case (.cancel(let number), .refused(let refusal)):
            if refusal.code == .conflict { clients.jobs[number].isCancelSettled = true }
        case (.putData(let put), .accepted): accepted(put, by: machine)
        case (.copyData(let tree), .treeCopies(let copies)):
            checkCopies(of: tree, copies, by: machine, asked: entry.asked)
        case (.nameImage(let number), .accepted): imageNamed(number, by: machine)
        case (.copyImage(let number), .imageCopies(let copies)):
            checkCopies(ofImage: number, copies, by: machine, asked: entry.asked)
        case (.nodeUse, .nodeUse(let uses, _)): checkReportedUse(uses, by: machine)
        case (.useHistory(let node), .useHistory(let series)): check(series, of: node, by: machine)
        case (.recoverLock, .accepted): lockRecovered()
        case (.drain(isLocal: true), .drain(let report)): checkDurable(report, by: machine)
        case (.leave, .accepted): left(machine, asked: entry.asked)
        case (.token(let joiner), .token(let token, _)): join(joiner, with: token, by: machine)
        default: break
        }
    }

    func cancelAccepted(_ number: Int, by machine: Machine) {
        clients.jobs[number].isCancelSettled = true
        clients.jobs[number].cancelDisk = DiskIdentity(
            machine: machine.index, incarnation: machine.incarnation)
    }

    /// Checks that a valid task is refused only for a transient reason; the client then retries.
    private func refused(_ job: Job, _ refusal: Refusal, by machine: Machine, asked: Int64) {
        // The image's name may not have reached the node yet.
        if refusal.code == .notFound, job.spec.rootfs != .host { return }
        if refusal.code == .notFound, !job.spec.data.isEmpty, lacksData(machine) { return }
        if refusal.code == .notFound, lacksParent(of: job.spec, machine) { return }
        if refusal.code == .conflict, mayRefuse(job, by: machine, asked: asked) { return }
        // Refusing an array is valid if it exceeds the submitter's limit on unfinished tasks.
        if refusal.code == .conflict, job.spec.array != nil, limits.isOn { return }
        // Refusing a task is valid if it asks for more time than a limit may allow.
        if refusal.code == .conflict, job.spec.submitter == LimitWorkload.timedSubmitter,
            job.spec.timeout != nil
        {
            return
        }
        guard [.conflict, .invalid, .notFound].contains(refusal.code) else { return }
        checker.fail("task \(job.id) was refused by \(machine.name): \(refusal.message)", at: now)
    }

    /// Records an acknowledgement, and checks that at least `copies` disks hold the task.
    private func acknowledged(_ number: Int, copies: Int, by machine: Machine, asked: Int64) {
        let task = clients.jobs[number].id
        clients.jobs[number].isAcknowledged = true
        guard !isStudy else { return }
        let holders = disks.filter { $0.disk[.task, task.value.bytes] != nil }
        // Skip counting copies after a disk loss, or if the task has ended and may be collected.
        let isChecked =
            clients.jobs[number].submitted ?? .min > lastLoss && checker.outcome(of: task) == nil
        if isChecked { counts.acknowledgements += 1 }
        if isChecked, copies < 1 || holders.count < copies {
            checker.fail(
                "task \(task) was acknowledged by \(machine.name) with \(copies) copies, but "
                    + "only \(holders.count) disks hold it", at: now)
        }
        for tree in clients.jobs[number].uploads where isChecked {
            checkCopies(of: tree.digest, copies, by: machine, asked: asked)
        }
        for holder in holders {
            let disk = DiskIdentity(machine: holder.index, incarnation: holder.incarnation)
            clients.jobs[number].disks.insert(disk)
            if holder.disk[.task, task.value.bytes].map(World.holdsNewerFields) == true {
                clients.jobs[number].newerDisks.insert(disk)
            }
        }
    }
}
