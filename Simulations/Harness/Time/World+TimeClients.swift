import Cluster
import Cron
import Model

/// Clients add, pause, resume and remove schedules, and wall clocks jump.
extension World {
    /// How often a schedule's client polls its status.
    private static let tendInterval: Duration = .milliseconds(700)

    /// The time on a perfect wall clock.
    var trueTime: WallTime { VirtualClock().wall(at: now) }

    /// Randomly chooses the time zone, the schedules and the clock errors for the safety phase.
    func planTimedWork() {
        guard scenario.hasTimedWork else { return }
        let (span, scale) = (scenario.safetyPhase, scenario.absenceScale)
        let zone = FastZone(
            from: trueTime, span: span + scenario.livenessLimit, early: span,
            periodMin: .seconds(1) * scale, using: &timed.random)
        timed.zone = zone
        for number in 0..<3 + timed.random.index(below: 3) {
            var schedule = timed.drawSchedule(zone, from: now, span: span)
            if scenario.hasSmallDisks == true, number == 0 {
                schedule.spec.files = TaskFiles(inputs: nil)
            }
            equipSequence(of: &schedule)
            timed.schedules.append(schedule)
            queue.insert(.time(.tend(number)), at: schedule.addAt)
        }
        guard faults.has(.skew) else { return }
        // Keep the skew of the correct clocks small, or no clocks would agree.
        faults.wallSkewMax = TimeWorkload.rightSkewMax
        setClocksRight()
        timed.drawWrongClocks(among: machines.count)
        for index in timed.wrongClocks { queue.insert(.time(.jump(index)), at: now) }
    }

    /// Resets every machine's clock to a small skew, and notifies its daemon.
    func setClocksRight() {
        guard timed.zone != nil, faults.has(.skew) else { return }
        for machine in machines {
            machine.clock.wallSkew = timed.rightSkew()
            data.lastJumps[machine.index] = now
            tell(machine, .wallClock(machine.clock.wall(at: now)))
        }
    }

    func perform(_ step: TimeWorkload.Step) {
        switch step {
        case .tend(let number): tend(number)
        case .readClock(let index):
            tell(machines[index], .wallClock(machines[index].clock.wall(at: now)))
        case .jump(let index):
            guard isSafetyPhase else { return }
            let machine = machines[index]
            machine.clock.wallSkew = timed.wrongSkew(of: index)
            trace.note("\(machine.name)'s clock is off by \(machine.clock.wallSkew)", at: now)
            count(.clockJumped)
            data.lastJumps[index] = now
            let pause = timed.random.duration(upTo: .seconds(25) * scenario.absenceScale)
            queue.insert(.time(step), at: now + pause.nanoseconds)
        }
    }

    /// The rules of a zone, as a machine's time zone database has them.
    func zoneRules(named name: String) -> ZoneRules? {
        name == FastZone.name ? timed.zone?.rules : name == "UTC" ? .utc : nil
    }

    /// Sends a request about a schedule to a daemon.
    func ask(_ machine: Machine, schedule request: ScheduleRequest, for purpose: Clients.Purpose) {
        ask(machine, .schedule(request), for: purpose)
        queue.insert(.time(.readClock(machine.index)), at: max(now, machine.frozenUntil) + 1_000)
    }

    /// What a node knows of a schedule.
    func status(of schedule: ScheduleLedger, on machine: Machine) -> ScheduleStatus? {
        machine.node?.ask { $0.schedule(schedule.id, at: machine.clock.local(at: now)) }
    }

    /// A node has answered a request to add a schedule.
    func replied(toAdding number: Int, _ reply: NodeReply, by machine: Machine) {
        if case .submitted = reply, timed.schedules[number].acknowledged == nil {
            timed.schedules[number].acknowledged = now
        } else if case .refused(let refusal) = reply, refusal.code == .invalid {
            checker.fail("\(machine.name) refused a valid schedule: \(refusal.message)", at: now)
        }
    }

    /// Acts as a schedule's client: polls a random node, and requests any planned change that the
    /// node does not show yet.
    ///
    /// After the faults a schedule must fire once more; then its client removes it.
    private func tend(_ number: Int) {
        let schedule = timed.schedules[number]
        guard arrayChecker.close(of: schedule.id) == nil else { return }
        let pause = World.tendInterval * scenario.absenceScale
        queue.insert(.time(.tend(number)), at: now + pause.nanoseconds)
        // A started run proves that the schedule was added, even if the node never acknowledged
        // that.
        let hasFired = !isSafetyPhase && schedule.lastStart > lastRepair
        guard schedule.acknowledged != nil || hasFired else { return add(number) }
        if hasFired {
            timed.schedules[number].removeAt = min(schedule.removeAt ?? now, now)
        }
        let wantsPause = schedule.pause?.contains(now) == true
        if wantsPause, schedule.pausedEverywhere == nil,
            machines.allSatisfy({ status(of: schedule, on: $0)?.isPaused == true })
        {
            timed.schedules[number].pausedEverywhere = now
        }
        let machine = machines[timed.random.index(below: machines.count)]
        guard let shown = status(of: schedule, on: machine), !shown.isRemoved else { return }
        let request: ScheduleRequest
        if schedule.removeAt ?? .max <= now {
            request = .remove(schedule.id)
        } else if wantsPause != shown.isPaused {
            request = wantsPause ? .pause(schedule.id) : .resume(schedule.id)
        } else if schedule.runNowAt ?? .max <= now, isSafetyPhase {
            timed.schedules[number].runNowAt = nil
            request = .runNow(schedule.id, id: timed.drawID(at: now), ack: .copies(2))
        } else {
            return
        }
        ask(machine, schedule: request, for: .meddle)
    }

    /// Asks a node to add a schedule.
    ///
    /// If ended tasks are kept only briefly, retries go to the same node (see `submissionTarget`).
    private func add(_ number: Int) {
        let schedule = timed.schedules[number]
        let kept = isCollecting ? schedule.machine : nil
        let machine = machines[kept ?? timed.random.index(below: machines.count)]
        guard let zone = timed.zone, machine.node?.isMember == true else { return }
        timed.schedules[number].machine = machine.index
        let request = ScheduleRequest.add(
            schedule.spec, id: schedule.id, ack: .copies(2), zone: zone.rules)
        ask(machine, schedule: request, for: .addSchedule(number))
    }

    func count(_ activity: TimeActivity) { counts.time[activity, default: 0] += 1 }
}
