import Cluster
import Model
import NodeInspection

/// The users' updates, and their invariants: nodes agree in the end, a confirmed time limit is
/// enforced, and a node that has heard of a hold starts nothing.
extension World {
    /// By how much a node's timer may differ from virtual time, since its clock drifts.
    private static let timerSlack = 0.02
    /// How long a node that runs may take to stop a program at its limit, in nanoseconds.
    private static let stopDelayMax: Int64 = 1_000_000_000

    // MARK: The users

    /// Decides whether a job is updated, and plans that.
    func planUpdates(of number: Int, at due: Int64) {
        var job = clients.jobs[number]
        guard updates.isOn, !job.isHuge,
            job.spec.array != nil || updates.random.happens(UpdateWorkload.taskShare)
        else { return }
        if job.spec.array == nil, job.spec.timeout == nil, updates.random.happens(0.6) {
            job.spec.timeout = .seconds(1) + updates.random.duration(upTo: .seconds(2))
        }
        job.spec.isHeld = updates.random.happens(0.1)
        if updates.random.happens(0.1) { job.spec.firstSince = WallTime(milliseconds: 0) }
        if let array = job.spec.array, array.parallelMax < array.chunkCount {
            let width = array.parallelMax + UpdateWorkload.headroom
            job.spec.parallelCeiling = UInt32(width)
            arrayChecker.widen(job.id, array, to: width)
            updates.highestThrottles[job.id] = array.parallelMax
        }
        clients.jobs[number] = job
        for _ in 0...updates.random.index(below: 3) {
            let delay = updates.random.duration(upTo: .seconds(job.spec.array == nil ? 2 : 8))
            queue.insert(.client(.update(number)), at: due + delay.nanoseconds)
        }
        queue.insert(.client(.release(number)), at: due + 3_000_000_000)
    }

    func update(_ number: Int) {
        guard isSafetyPhase else { return }
        let spec = clients.jobs[number].spec
        var update = updates.drawUpdate(of: spec, timeScale: scenario.leaseLength * 3)
        if scenario.holdsRunningJobs, spec.timesItself { update.isHeld = true }
        send(update, of: number)
    }

    /// Releases a job if the node that is asked shows it as held.
    func release(_ number: Int) {
        let job = clients.jobs[number]
        guard checker.outcome(of: job.id) == nil else { return }
        let pause = updates.random.duration(upTo: .seconds(4)).nanoseconds
        queue.insert(.client(.release(number)), at: now + pause)
        var update = TaskUpdate(by: "root")
        update.isHeld = false
        send(update, of: number) { $0.record(of: job.id)?.spec.isHeld == true }
    }

    private func send(
        _ update: TaskUpdate, of number: Int, if isNeeded: (RunningNode) -> Bool = { _ in true }
    ) {
        let (machine, job) = (
            machines[updates.random.index(below: machines.count)], clients.jobs[number]
        )
        guard let node = machine.node, node.isMember, isNeeded(node) else { return }
        updates.sent[number, default: []].append(update)
        if let count = update.parallelMax, let highest = updates.highestThrottles[job.id],
            count > highest
        {
            updates.highestThrottles[job.id] = count
            self.count(.throttleRaised)
        }
        // Of a list that takes several slices, only this task exists: the first or the last.
        let others = (1...300 as ClosedRange<UInt64>).map { TaskID(Wide128(high: 0, low: $0)) }
        let tasks = number % 2 == 0 ? [job.id] + others : others + [job.id]
        let isListed = isInLists(number) && update.isFirst != true
        ask(
            machine, isListed ? .updateAll(tasks, update) : .update(job.id, update),
            for: .update(number, update))
    }

    /// Whether a job is updated and canceled by requests that name many tasks.
    func isInLists(_ number: Int) -> Bool { updates.isOn && number % 3 == 0 }

    /// Checks the reply to an update of a list: it refuses the unknown tasks, and has stored the job.
    func updatedInBulk(
        _ update: TaskUpdate, of number: Int, refusals: [TaskID: Refusal], by machine: Machine
    ) {
        let id = clients.jobs[number].id
        guard refusals.keys.count(where: { $0 != id }) == 300 else {
            return checker.fail("\(machine.name) updated a task that does not exist", at: now)
        }
        guard refusals[id] == nil else { return }
        accepted(update, of: number, by: machine)
        // Without another update, the register is this one's.
        guard updates.sent[number]?.count == 1,
            let register = machine.node?.record(of: id)?.updates?.registers
                .filter({ $0.key != .cancel }).min(by: { $0.key.rawValue < $1.key.rawValue })?
                .value,
            register.author == update.author,
            machine.disk[.task, id.value.bytes]?.firstRange(of: register.encoded) == nil
        else { return }
        checker.fail("\(machine.name) reported an update of \(id) that is not on its disk", at: now)
    }

    /// Records the stamps of an update that a node has stored.
    func accepted(_ update: TaskUpdate, of number: Int, by machine: Machine) {
        count(.accepted)
        guard let record = machine.node?.record(of: clients.jobs[number].id) else { return }
        let asked = TaskUpdates(update, after: TaskUpdates(), at: WallTime(milliseconds: 0))
        for setting in TaskUpdates.Setting.allCases where asked[setting] != nil {
            guard let register = record.updates?[setting] else {
                return checker.fail(
                    "\(machine.name) accepted an update that it does not have", at: now)
            }
            // A later update may have replaced it, and need not be on this disk yet.
            guard register.value == asked[setting]?.value, register.author == update.author,
                machine.disk[.task, record.id.value.bytes].map({
                    $0.firstRange(of: register.encoded) != nil
                }) == true
            else { continue }
            updates.accepted[number, default: []].append(
                (setting, register.stamp, machine.diskIdentity))
        }
    }

    // MARK: What other checks ask

    /// The number of the job that a task, chunk or rank belongs to.
    func jobNumber(owning task: TaskID) -> Int? {
        clients.number(of: arrayChecker.chunk(of: task)?.array ?? ranks.owners[task] ?? task)
    }

    /// Every priority that a task has been given.
    func priorities(of task: TaskID) -> Set<Int32> {
        guard let number = jobNumber(owning: task) else { return [] }
        return Set(
            [clients.jobs[number].spec.priority]
                + (updates.sent[number] ?? []).compactMap(\.priority))
    }

    /// Whether a task's time limit was updated, and the task has had one at some time.
    func hadTimeLimit(_ task: TaskID) -> Bool {
        guard let number = jobNumber(owning: task) else { return false }
        let limits = (updates.sent[number] ?? []).compactMap(\.timeLimit)
        return !limits.isEmpty
            && (clients.jobs[number].spec.timeout != nil || limits.contains { $0 > .zero })
    }

    /// Adds what a real runner finds out: how long a container has run, and that it has a limit file.
    func withAge(_ found: AdoptedContainer) -> AdoptedContainer {
        var found = found
        found.followsTimeLimit = true
        found.age = updates.containers[found.id]?.started.map { .nanoseconds(now - $0) }
        return found
    }

    // MARK: Checks

    /// Describes nodes that disagree about a task's settings, or have lost an accepted update.
    func differingUpdates(among present: [Machine]) -> String? {
        for number in updates.sent.keys.sorted() {
            let id = clients.jobs[number].id
            let records = present.compactMap { machine in
                machine.node?.record(of: id).map { (machine, $0) }
            }
            guard let (first, agreed) = records.first else { continue }
            if let (other, _) = records.first(where: { $0.1.spec != agreed.spec }) {
                return "\(first.name) and \(other.name) have different settings for task \(id)"
            }
            for (setting, stamp, disk) in updates.accepted[number] ?? []
            where !isAway(disk) && agreed.updates?[setting].map({ $0.stamp < stamp }) ?? true {
                return "an accepted update of task \(id) is lost: \(setting)"
            }
        }
        return nil
    }

    /// Records a time limit that a node shows as confirmed.
    func noteConfirmation(of task: TaskID, on machine: Machine) {
        guard updates.isOn, let answer = machine.node?.record(of: task)?.updates?.answer,
            answer.isConfirmed
        else { return }
        let id = ContainerID(task: task, token: answer.token)
        guard let container = updates.containers[id],
            container.confirmed.map({ $0.encoded.lexicographicallyPrecedes(answer.encoded) })
                ?? true
        else { return }
        updates.containers[id]?.confirmed = answer
        if container.started != nil { count(.confirmed) }
    }

    /// Checks a node's command to a container against the updates that the node knows or has confirmed.
    func checkUpdates(_ command: ContainerCommand, on id: ContainerID, of machine: Machine) {
        guard updates.isOn else { return }
        switch command {
        case .create(let spec, _):
            updates.containers[id] = .init(
                disk: machine.diskIdentity, limit: spec.timeLimit,
                hasTimerInside: spec.hasTimerInside)
        case .setTimeLimit(let limit): updates.containers[id]?.limit = limit
        case .start:
            guard let record = machine.node?.record(of: id.task), !record.isRank,
                let owner = machine.node?.record(of: record.listedID)
            else { break }
            if owner.spec.isHeld {
                checker.fail(
                    "\(machine.name) started \(id), although it knows of the hold", at: now)
            } else if owner.updates?[.hold] != nil {
                count(.startedAfterHold)
            }
        case .noteEnd(let cause):
            if cause == .timedOut, updates.containers[id]?.isEnding == false {
                checkTimeout(of: id, on: machine)
            }
            updates.containers[id]?.isEnding = true
        case .kill, .stop: updates.containers[id]?.isEnding = true
        case .remove: updates.containers[id] = nil
        default: break
        }
    }

    /// Checks that a program is not stopped before its confirmed limit, or a later one that its node
    /// has granted.
    private func checkTimeout(of id: ContainerID, on machine: Machine) {
        guard let (container, limit) = enforced(id, on: machine), let started = container.started
        else { return }
        let age = Duration.nanoseconds(now - started)
        if limit.map({ age < $0 * (1 - Self.timerSlack) - .milliseconds(50) }) ?? true {
            checker.fail(
                "\(machine.name) stopped \(id) after \(age), although it has confirmed "
                    + (limit.map { "a time limit of \($0)" } ?? "that there is no time limit"),
                at: now)
        }
        let submitted = jobNumber(owning: id.task).flatMap { clients.jobs[$0].spec.timeout }
        if let submitted, age > submitted + .milliseconds(100) { count(.stoppedLater) }
    }

    /// Checks that a node that runs lets no program outlive its confirmed limit.
    func checkOverdueContainers(of machine: Machine) {
        guard updates.isOn, machine.node?.hasLease == true,
            machine.frozenUntil + Self.stopDelayMax < now,
            machine.pausedUntil + Self.stopDelayMax < now,
            // A daemon that has just started has not yet run the timers that are due.
            machine.node?.nextDeadline ?? .distantFuture > machine.clock.local(at: now)
        else { return }
        for id in machine.runtime.ids where machine.runtime[id]?.phase == .running {
            guard let (container, limit) = enforced(id, on: machine), !container.isEnding,
                let started = container.started
            else { continue }
            if container.hasTimerInside {
                guard container.limit != limit, now - started > Self.stopDelayMax else { continue }
                checker.fail(
                    "\(machine.name) has not told \(id) of its confirmed time limit", at: now)
            } else if let limit,
                now - started > (limit * (1 + Self.timerSlack)).nanoseconds + Self.stopDelayMax
            {
                checker.fail(
                    "\(machine.name) lets \(id) run beyond its confirmed \(limit)", at: now)
            }
        }
    }

    /// The limit that a machine must enforce; `nil` without a confirmed one, or if the machine has
    /// lost the disk on which it confirmed it.
    private func enforced(_ id: ContainerID, on machine: Machine) -> (
        UpdateWorkload.Container, Duration?
    )? {
        guard let container = updates.containers[id], var answer = container.confirmed,
            container.disk == machine.diskIdentity
        else { return nil }
        if let own = machine.node?.record(of: id.task)?.updates?.answer, own.token == id.token,
            answer.encoded.lexicographicallyPrecedes(own.encoded)
        {
            answer = own
        }
        return (container, answer.limit)
    }

    func count(_ activity: UpdateActivity) { counts.updates[activity, default: 0] += 1 }
}

extension Machine {
    fileprivate var diskIdentity: DiskIdentity {
        DiskIdentity(machine: index, incarnation: incarnation)
    }
}
