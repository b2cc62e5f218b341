package import Cluster
import Gossip
package import Model

/// The result of a run.
package struct RunReport: Sendable {
    /// The seed.
    package var seed: UInt64
    /// The first violated invariant, if any.
    package var violation: Violation?
    /// The hash of all events and effects.
    package var traceHash: UInt64
    /// The run's event counters.
    package var counts: Counts
    /// The faults that were enabled.
    package var faults: Faults
    /// Virtual seconds from the beginning to the end.
    package var seconds: Double
    /// How many tasks ended in which state.
    package var states: [TaskState: Int]
    /// How many of the tasks were arrays.
    package var arrayCount: Int
    /// How many of the tasks had dependencies.
    package var dependentCount: Int
    /// What the nodes have spent, if the scenario measures that.
    package var costs: CostReport?
}

extension World {
    /// Runs a scenario: forms the cluster, then runs the safety phase and the liveness phase.
    ///
    /// `sink` receives a trace line for every event and effect. Tracing is slow, so use it only for
    /// single runs.
    package static func run(
        _ scenario: Scenario, sink: ((String) -> Void)? = nil
    ) -> RunReport {
        let world = World(scenario)
        world.trace.sink = sink
        world.runPhases()
        return world.report
    }

    /// Runs the scenario to capture real encodings: all packets, and the final disk rows.
    package static func record(
        _ scenario: Scenario
    ) -> (packets: [[UInt8]], rows: [DurableImage.Row]) {
        let world = World(scenario)
        world.recorded = []
        world.runPhases()
        let images = world.machines.map(\.disk.image)
        let rows = DurableSpace.allCases.flatMap { space in images.flatMap { $0[space] } }
        return (world.recorded ?? [], rows)
    }

    private func runPhases() {
        drawWorkload()
        form(within: .seconds(120) * max(machines.count / 200, 1))
        measureIdleCosts()
        runSafetyPhase()
        runLivenessPhase()
    }

    private func drawWorkload() {
        // Even the short retention must outlast any node's downtime. Otherwise a resubmitted task
        // could already be collected, and would look like a new one.
        let short =
            Duration.seconds(12 + clients.random.index(below: 8)) * scenario.absenceScale
        let drawn = clients.random.happens(0.25) ? short : .seconds(3_600)
        clients.retention = scenario.retention ?? drawn
        // Vary the share of long tasks. Short tasks expose races between claiming and finishing,
        // but only tasks that outlive a lease test what happens when it expires.
        let share = World.longTaskShares[clients.random.index(below: World.longTaskShares.count)]
        clients.longTaskShare = scenario.longTaskShare ?? share
        hosts.draw(for: scenario, machines)
        faults.kinds.removeAll { $0.isOfHost && !hosts.kinds.contains($0) }
        devices.draw(for: scenario)
        sharing.draw(for: scenario)
        ranks.draw(for: scenario)
        pauses.draw(for: scenario)
        colleagues.draw(for: scenario)
        files.draw(for: scenario)
        results.draw(for: scenario, isBudgetTight: files.isBudgetTight)
        // Tasks bring no software if the blob stores' budget is tight, since it would not fit.
        if !files.isBudgetTight { software.draw(for: scenario) }
        checkpoints.draw(for: scenario)
        if scenario.retention == nil, drawn == short, files.random.happens(0.5) {
            clients.historyCap = (countMax: 2 + files.random.index(below: 40), keptAtLeast: short)
            clients.retention = .seconds(3_600)
        }
        arrays.draw(for: scenario)
        if devices.isOn { parts.draw(for: scenario) }
        for machine in machines { machine.isOlder = files.isRollingUpgrade }
    }

    /// The share of tasks that need an image.
    private static let imageShare = 0.1
    private static let longTaskShares = [0.05, 0.05, 0.25, 0.6]

    // MARK: Phases

    /// Bootstraps the cluster on the first machine and joins the others, without faults.
    package func form(within limit: Duration = .seconds(120)) {
        start(machines[0], bootstrapping: true)
        run(until: now + 500_000_000)
        for machine in machines.dropFirst() {
            queue.insert(.start(machine.index, instance: machine.instance), at: now)
            run(until: now + 2_000_000)
        }
        let end = now + limit.nanoseconds
        while checker.violation == nil, now < end, !isFormed {
            run(until: min(end, now + 250_000_000))
        }
        if !isFormed { checker.fail("the cluster did not form", at: now) }
    }

    private var isFormed: Bool {
        machines.allSatisfy { machine in
            machine.node?.hasLease == true && machine.node?.aliveCount == machines.count
        }
    }

    private func runSafetyPhase() {
        guard checker.violation == nil else { return }
        planData()
        planMessages()
        planTimedWork()
        plan()
        planMachineWork()
        planHostFaults()
        planDrains()
        planLimits()
        planDeepQueue()
        importImages()
        network.conditions = faults.conditions
        for machine in machines { machine.runtime.latency.slowShare = faults.slowStepShare }
        (isSafetyPhase, safetyEnd) = (true, now + scenario.safetyPhase.nanoseconds)
        queue.insert(.incident, at: now + faults.incidentInterval.nanoseconds)
        run(until: safetyEnd)
    }

    // MARK: Tasks

    /// Plans all submissions, cancels and other requests over the safety phase.
    private func plan() {
        for _ in planArrays()..<scenario.taskCount {
            let due = now + clients.random.duration(upTo: scenario.safetyPhase).nanoseconds
            plan(drawJob(at: due), at: due)
        }
    }

    /// Plans a job's submission and what its client does afterwards; returns its number.
    @discardableResult
    func plan(_ job: Job, at due: Int64) -> Int {
        var job = job
        sharing.equip(&job.spec, for: scenario)
        ranks.equip(
            &job, for: scenario, nodeCount: scenario.nodeCount - (software.foreigner == nil ? 0 : 1)
        )
        parts.equip(&job.spec)
        pauses.equip(&job.spec, for: scenario)
        equipMembers(of: &job, at: due)
        chooseArchitecture(of: &job)
        // Some tasks stand for those of an earlier release.
        job.spec.isStrict = scenario.hasWrongResults && job.id.value.low % 4 != 0
        equipSequence(of: &job)
        let number = clients.add(job)
        planCancelOfMisfit(number, at: due)
        planUpdates(of: number, at: due)
        planRequeues(of: number)
        messages.equip(&clients.jobs[number].spec)
        queue.insert(.client(.submit(number)), at: due)
        if job.leavesTrees {
            let pause = files.random.duration(upTo: .seconds(2)).nanoseconds
            queue.insert(.client(.lookAtFiles(number)), at: due + pause)
        }
        let later = due + clients.random.duration(upTo: .seconds(6)).nanoseconds
        if clients.random.happens(0.12) {
            queue.insert(.client(.cancel(number)), at: later)
        } else if clients.random.happens(0.1) {
            queue.insert(.client(.meddle(number)), at: later)
        }
        return number
    }

    /// A plain task that is to be submitted at this time.
    func drawJob(at due: Int64) -> Job {
        let id = TaskID(at: VirtualClock().wall(at: due), using: &clients.random)
        var job = Job(id: id, spec: drawSpec())
        arrays.label(&job.spec)
        timed.delay(
            &job.spec, submitted: VirtualClock().wall(at: due), scale: scenario.absenceScale)
        assignSubmitter(to: &job)
        colleagues.equip(&job.spec)
        switch clients.random.index(below: 6) {
        case 0: job.ack = .copies(1)
        case 1: job.ack = .copies(3)
        case 2: job.ack = .majority
        default: job.ack = .copies(2)
        }
        return job
    }

    private func drawSpec() -> TaskSpec {
        let draw = clients.random.index(below: 20)
        let isLong = clients.random.happens(clients.longTaskShare)
        let seconds = clients.random.fraction()
        let long = seconds * 3 * scenario.leaseLength.seconds
        var spec: TaskSpec
        switch draw {
        case 0: spec = TaskSpec(command: ["exit", "\(clients.random.index(below: 3))"])
        case 1: spec = TaskSpec(command: ["stubborn", "\(isLong ? long : seconds * 4)"])
        case 2: spec = TaskSpec(command: ["hog"])
        case 3: spec = TaskSpec(command: ["missing"])
        case 4: spec = TaskSpec(command: ["sleep", "\(seconds)", "3"])
        case 5 where scenario.hasBusyTasks:
            spec = TaskSpec(command: ["busy", "\(isLong ? long : seconds * 3)"])
        default: spec = TaskSpec(command: ["sleep", "\(isLong ? long : seconds * 3)"])
        }
        spec.resources = Resources(
            cpuMillis: UInt32(50 + clients.random.index(below: 500)),
            memoryBytes: UInt64(16 + clients.random.index(below: 128)) << 20)
        if spec.command[0] == "busy" || scenario.namesNoLimits { spec.unnamedLimits = .all }
        devices.equip(&spec)
        spec.grace = .seconds(1)
        switch clients.random.index(below: 10) {
        case 0: spec.restart = .never
        case 1, 2: spec.restart = .onFailure(restartsMax: 3)
        case 3:
            spec.restart = .always
            spec.attemptsMax = UInt32(1 + clients.random.index(below: 3))
        default: break
        }
        if clients.random.happens(0.1) { spec.onPartition = .wait }
        if clients.random.happens(0.05) {
            spec.attemptsMax = UInt32(1 + clients.random.index(below: 4))
        }
        if clients.random.happens(0.05) { spec.timeout = .seconds(1) }
        if clients.random.happens(World.imageShare) {
            let image = library.images[clients.random.index(below: library.images.count)]
            spec.rootfs = .image(image.name, nil)
        }
        files.equip(&spec, scale: scenario.fileScale)
        software.equip(&spec, &files.library)
        software.equipSubmitter(of: &spec)
        data.equip(&spec)
        checkpoints.equip(&spec)
        return spec
    }

    private var report: RunReport {
        var states: [TaskState: Int] = [:]
        for job in clients.jobs {
            guard let state = checker.outcome(of: job.id) else { continue }
            states[state, default: 0] += 1
        }
        return RunReport(
            seed: scenario.seed, violation: checker.violation, traceHash: trace.hash,
            counts: counts, faults: faults, seconds: Double(now) / 1e9, states: states,
            arrayCount: clients.jobs.count { $0.spec.array != nil },
            dependentCount: clients.jobs.count { !$0.spec.dependencies.isEmpty }, costs: costReport)
    }
}
