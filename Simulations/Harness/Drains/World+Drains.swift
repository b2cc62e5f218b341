import Cluster
import Gossip
import Model

/// A simulated operator who drains and resumes nodes through any member during faults.
struct DrainWorkload {
    var random: SeededGenerator
    /// Whether drain deadlines also stop tasks that are not allowed to run again.
    var isForced = false
    /// The containers that a drain has stopped.
    var moved: Set<ContainerID> = []

    /// Seeds a separate generator, so that drains do not affect the run's other draws.
    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x6472_6169_6E73_2121)
    }
}

/// The simulated operator's steps, and the invariants of drains.
extension World {
    /// The key of a node's drain in `DurableSpace.identity`.
    private static let drainKey: [UInt8] = [17]

    /// Decides whether the run has drains.
    func planDrains() {
        guard drains.random.happens(scenario.drainChance) else { return }
        drains.isForced = drains.random.happens(0.2)
        queue.insert(.client(.maintain), at: now)
    }

    /// Drains or resumes a random node; after the faults, resumes each node once it is drained.
    func maintain() {
        let pause = drains.random.duration(upTo: .seconds(2) * scenario.absenceScale)
        queue.insert(.client(.maintain), at: now + pause.nanoseconds)
        for machine in machines where drain(on: machine) != nil && machine.node != nil {
            if machine.frozenUntil <= now { sendInventory(of: machine) }
            guard !isSafetyPhase else { continue }
            // Read the drain's state from the running node if possible, since its disk may have
            // been too full to record that the drain is complete.
            let own = machine.node?.nodes(at: .zero).first { $0.id == machine.key.id }
            let isDrained = (own?.drain ?? drain(on: machine))?.isComplete == true
            let command: DrainCommand = isDrained ? .resume : .start()
            ask(machine, .drain(machine.key.id, command), for: .drain(isLocal: true))
        }
        let target = machines[drains.random.index(below: machines.count)]
        let asked = machines[drains.random.index(below: machines.count)]
        guard isSafetyPhase, asked.node?.isMember == true else { return }
        var command = DrainCommand.resume
        // Most nodes stay in service, so that moved tasks have somewhere to go.
        let drainedCount = machines.count { drain(on: $0) != nil }
        if drains.random.happens(2 * drainedCount < machines.count ? 0.7 : 0.1) {
            let deadline = drains.random.duration(upTo: scenario.leaseLength / 2)
            command =
                drains.random.happens(0.7)
                ? .start(deadline: deadline, isForced: drains.isForced, reason: "test") : .start()
        }
        ask(asked, .drain(target.key.id, command), for: .drain(isLocal: asked === target))
    }

    /// Describes a machine that is still out of service, if any.
    func unsettledDrain(among present: [Machine]) -> String? {
        present.lazy.compactMap { machine in
            self.drain(on: machine).map { "\(machine.name) is still \($0.stateName)" }
        }.first
    }

    // MARK: Checks

    /// Checks that a node's reply about its own drain matches its disk.
    func checkDurable(_ report: DrainReport, by machine: Machine) {
        guard (report.drain == nil) != (drain(on: machine) == nil) else { return }
        checker.fail("\(machine.name) confirmed a drain or resume that is not on its disk", at: now)
    }

    /// Checks that a node with a drain on its disk claims nothing, even after a restart.
    func checkMayClaim(_ machine: Machine) {
        guard scenario.drainChance > 0, let drain = drain(on: machine) else { return }
        checker.fail("\(machine.name) claimed tasks although it is \(drain.stateName)", at: now)
    }

    /// Checks that a drain, unless forced, does not stop a task that cannot be restarted.
    func checkMove(of id: ContainerID, on machine: Machine) {
        counts.drainMoves += 1
        // Check each container only once, since a restarted daemon repeats the stop.
        if drains.moved.insert(id).inserted { checkSaved(id, on: machine) }
        guard !drains.isForced, let task = machine.node?.task(id.task), task.token == id.token,
            case let used = task.attempt - task.attempts.count(where: { $0.preemptedFor != nil }),
            !task.spec.runsAgain(after: .loss, AttemptCount(used: UInt32(used), failures: 0))
        else { return }
        checker.fail("\(machine.name) was drained of \(id), which may not run again", at: now)
    }

    /// Checks that a drain, unless forced, does not stop a task whose checkpoint could not be
    /// stored or copied.
    private func checkSaved(_ id: ContainerID, on machine: Machine) {
        // Check only the first attempt, since later the task's checkpoint warning may be left over
        // from an earlier attempt.
        guard !drains.isForced, let task = machine.node?.task(id.task), task.token == id.token,
            task.attempt == 1, !task.spec.isPreemptible, let cause = task.checkpointWarning?.cause,
            [.noSpace, .tooLarge, .failed, .timedOut, .notCopied].contains(cause)
        else { return }
        checker.fail("\(machine.name) was drained of \(id), whose checkpoint is not safe", at: now)
    }

    /// Checks that no container is running when a node writes to disk that it is drained.
    func checkDrainRow(_ key: [UInt8], _ value: [UInt8], by machine: Machine) {
        guard key == World.drainKey, (try? NodeDrain(decoding: value))?.isComplete == true else {
            return
        }
        if drain(on: machine)?.isComplete != true { counts.drains += 1 }
        let running = machine.runtime.ids.first { machine.runtime[$0]?.phase == .running }
        guard let running else { return }
        checker.fail("\(machine.name) is drained, but still runs \(running)", at: now)
    }

    private func drain(on machine: Machine) -> NodeDrain? {
        machine.disk[.identity, World.drainKey].flatMap { try? NodeDrain(decoding: $0) }
    }
}
