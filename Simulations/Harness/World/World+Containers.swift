import Cluster
import Model

/// Advances the containers' lifecycles, and tracks which ones run.
extension World {
    func schedule(_ steps: [VirtualRuntime.Step], on machine: Machine) {
        for step in steps { queue.insert(.step(machine.index, step), at: now + step.delay) }
        if let misuse = machine.runtime.misuse {
            checker.fail("\(machine.name): \(misuse)", at: now)
        }
    }

    func advance(_ machine: Machine, _ step: VirtualRuntime.Step, killedBecause: EndCause? = nil) {
        if machine.pausedUntil > now {
            return queue.insert(.step(machine.index, step), at: machine.pausedUntil)
        }
        if case .pause = step.event { return control(step, on: machine) }
        if killedBecause == nil, requeue(insteadOf: step, on: machine) { return }
        let wasRunning = machine.runtime[step.id]?.phase == .running
        let outcome = machine.runtime.advance(step)
        if !wasRunning, machine.runtime[step.id]?.phase == .running {
            liveBegan(step.id, on: machine)
        } else if wasRunning, outcome.event != nil {
            liveEnded(step.id, outcome.event, on: machine)
        }
        if outcome.event == .created { rankCreated(step.id) }
        schedule(outcome.next, on: machine)
        if case .exited? = outcome.event, machine.runtime[step.id]?.hasExitedBeforeStop == true {
            earlyExits.insert(step.id)
            tell(machine, .container(step.id, .exitedBeforeStop))
        }
        // Report `killed` after `exitedBeforeStop`, as the runner does. In the other order,
        // `exitedBeforeStop` would clear the recorded cause of the kill.
        if let killedBecause { tell(machine, .container(step.id, .killed(because: killedBecause))) }
        if let event = outcome.event {
            tell(machine, .container(step.id, reported(event, of: step.id, on: machine)))
        }
    }

    /// Passes a command of the core to the runtime.
    func perform(_ command: ContainerCommand, on id: ContainerID, of machine: Machine) {
        var refusal: ContainerEvent?
        checkUpdates(command, on: id, of: machine)
        checkColleagues(command, on: id, of: machine)
        checkRequeues(command, on: id, of: machine)
        if case .start = command { checkStart(of: id, on: machine) }
        if case .noteEnd(.forfeited) = command { checkForfeit(of: id, on: machine) }
        if case .noteEnd(.drained) = command { checkMove(of: id, on: machine) }
        if case .noteEnd(let cause) = command, cause != .forfeited, scenario.hasLeftovers,
            ranks.containers[id] == nil, id.token.index % 2 == 0,
            machine.runtime[id]?.behaviour.failedMembers(after: ExitStatus(code: 1)) == nil
        {
            machine.runtime.noteEarlierExit(of: id)
        }
        if case .removeLog = command {
            machine.logs = machine.logs.filter { $0.task != id.task || $0.token > id.token }
        }
        if case .create(let spec, _) = command {
            if lacksFolder(for: spec, on: machine) { refusal = MachineWorkload.missingFolder }
            if lacksMemory(for: spec, on: machine) { refusal = .declined("memory is in use") }
            if spec.onPartition == .rerun && !isGuarded(machine)
                || spec.onPartition == .pause && !isPauserReady(on: machine)
            {
                refusal = .vanished("no guard")
            }
        }
        if case .warn = command { checkWarning(to: id, on: machine) }
        followFolder(command, on: id, of: machine)
        followWork(command, on: id, of: machine)
        let steps = machine.runtime.perform(
            spoiling(command, id, on: machine), on: id, refusal: refusal)
        if case .create(let spec, _) = command {
            checkImage(of: spec, id, on: machine)
            checkChunk(spec, id, on: machine)
            checkRank(spec, id, on: machine)
            checkDueTime(in: spec, id, on: machine)
            checkImports(of: spec, id, on: machine)
            checkSequence(of: spec, id, on: machine)
            checkInputs(of: spec, id, on: machine)
            checkRoom(for: id, on: machine)
            checkSlowStart(of: spec, id, on: machine)
            checkDevices(of: id, on: machine)
            checkPart(of: id, on: machine)
            checkMachine(for: spec, id, on: machine)
            checkCapacity(for: spec, id, on: machine)
            checkMemoryCap(of: spec, id, on: machine)
            counts.creates += 1
            checker.created(id, on: machine.name, at: now)
        }
        schedule(steps, on: machine)
    }

    /// Checks that an attempt is not shown as drained or preempted if its program exited before the
    /// stop.
    func checkEarlyExits(in status: TaskStatus, on machine: Machine) {
        for row in status.attempts
        where earlyExits.contains(ContainerID(task: status.id, token: row.token))
            && (row.preemptedFor != nil || row.reason.contains("drained"))
        {
            checker.fail(
                "\(machine.name) shows \(status.id) as stopped, although its program had exited",
                at: now)
        }
    }

    /// Simulates reading a container's log, which is empty until the program has ended.
    func readLog(
        _ read: LogReadID, _ container: ContainerID, _ start: LogStart, _ wait: Duration,
        on machine: Machine
    ) {
        var chunk: LogChunk?
        if let found = machine.runtime[container] {
            var isEnd = false
            if case .ended = found.phase { isEnd = true }
            chunk = LogChunk(entries: [], next: start.fallback, isEnd: isEnd)
        }
        if chunk?.isEnd != false, machine.logs.contains(container) {
            chunk = VirtualLog.read(container, from: start)
        }
        let delay = chunk?.isEnd == false ? wait.nanoseconds : 1_000_000
        queue.insert(
            .tell(machine.index, instance: machine.instance, .logRead(read, chunk)), at: now + delay
        )
    }

    func copyLog(_ id: ContainerID, _ command: LogCopyCommand, on machine: Machine) {
        switch command {
        case .keep(let chunk): machine.logCopies[id] = chunk
        case .remove: machine.logCopies[id] = nil
        case .read(let read, _):
            let event = NodeEvent.logRead(read, machine.logCopies[id])
            queue.insert(
                .tell(machine.index, instance: machine.instance, event), at: now + 1_000_000)
        }
    }

    private func liveBegan(_ id: ContainerID, on machine: Machine) {
        counts.starts += 1
        updates.containers[id]?.started = now
        pauses.lastStart = now
        beginWork(of: id, on: machine)
        checkUndropped(id, on: machine)
        trace.note("\(machine.name) \(id) runs", at: now)
        if isStudy, let work = machine.runtime[id]?.behaviour.runTime {
            log.began(id, on: machine.index, work: work, at: now)
        }
        if machine.runtime[id]?.behaviour.writesLog == true { machine.logs.insert(id) }
        if !isStudy { outputChecker.ran(id) }
        clients.started(id.task, at: now)
        checkpointLedger.attempts[id]?.folder.started = now
        checkParents(of: id, on: machine)
        checkProgress(before: id, on: machine)
        rankStarted(id, on: machine)
        guard !isGivenUp(id, on: machine) else { return }
        let owner = arrayChecker.chunk(of: id.task)?.array ?? id.task
        let attemptsMax =
            timed.runs[owner]?.spec.restart == .never ? 1 : clients.attemptsMax(of: owner)
        checker.started(id, on: machine.name, at: now, attemptsMax: attemptsMax)
        checkTime(of: id, on: machine)
        checkChunkStart(id, on: machine)
    }

    func liveEnded(_ id: ContainerID, _ event: ContainerEvent?, on machine: Machine) {
        trace.note("\(machine.name) \(id) runs no more", at: now)
        var exit: ExitStatus?
        if case .exited(let status)? = event { exit = status }
        if case .vanished? = event { outputChecker.vanished(id) }
        checker.ended(id, exit: exit, because: machine.runtime[id]?.endCause, on: machine.name)
        rankEnded(id, exit: exit, on: machine)
        if isStudy { log.ended(id, at: now) }
        switch machine.runtime[id]?.endCause {
        case .preempted?, .requeued?: break
        default: clients.ended(id.task, exit: exit, at: now)
        }
        checkpointLedger.attempts[id]?.folder.end = (now, exit)
    }
}
