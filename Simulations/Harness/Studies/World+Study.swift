import Cluster
import Model

/// The start or end of a machine fault in a study.
enum StudyStep {
    /// An incident begins.
    case begin(StudyIncident, [Int])
    /// An incident is over.
    case end(StudyIncident, [Int])
}

extension World {
    /// Runs a study; the same study gives the same result.
    package static func study(_ study: FairnessStudy) -> FairnessResult {
        let workload = Workload(study)
        var run = StudyRun(study, workload)
        if let problem = study.problem(with: workload) {
            run.violation = Violation(message: problem.description, time: 0)
            return run.result(study)
        }
        switch study.policy.kind {
        case .policy(let policy):
            switch study.fidelity {
            case .whole: World(study, policy, hasRanks: workload.hasRanks).perform(study, &run)
            case .stealing: run = StealingCluster(study, policy, run).perform()
            }
        case .reference(let reference): reference.perform(study, &run)
        }
        if workload.hasRanks {
            // Skip the comparisons with a central queue, whose schedulers do not support multi-node
            // tasks.
            run.joinRanks()
        } else {
            run.fairWaits = workload.fairWaits(study)
            if run.users.count > 1 { run.centralShares = workload.centralShares(study) }
        }
        return run.result(study)
    }

    /// Makes a cluster whose only faults are the study's incidents.
    private convenience init(_ study: FairnessStudy, _ policy: StealPolicy, hasRanks: Bool) {
        var scenario = Scenario(
            seed: study.seed, nodeCount: study.nodeCount, taskCount: study.drawnTaskCount)
        scenario.faultKinds = []
        scenario.profile = .lan
        scenario.policy = policy
        scenario.retention = study.retention
        scenario.capacities = (0..<study.nodeCount).map(study.capacity)
        scenario.probeScale = study.probeScale
        scenario.allowsHostNetwork = hasRanks
        self.init(scenario)
        isStudy = true
        clients.retention = study.retention
        clients.retries = !study.incidents.isEmpty
        network.conditions.delayMin = study.delay.least
        network.conditions.delayMax = study.delay.most
        for machine in machines {
            machine.runtime.speed = study.speed(of: machine.index)
            machine.runtime.latency.create = (study.startup * 0.3, study.startup * 1.7)
            machine.runtime.latency.start = (.zero, .zero)
        }
    }

    private func perform(_ study: FairnessStudy, _ run: inout StudyRun) {
        form(within: .seconds(600) * study.probeScale)
        let start = now
        var before = StudyRun.Costs()
        if checker.violation == nil {
            submit(run.tasks, of: run.users, areNamed: study.hasFairShare, from: start)
            plan(study, from: start)
            self.run(until: start + run.warmUpEnd)
            before = costs
            self.run(until: start + run.lastSubmission)
            run.windowCosts = costs - before
            finish(within: run.finishingLimit(study))
        }
        for (number, job) in clients.jobs.enumerated() {
            run.tasks[number].claimed = job.claimed.map { $0 - start }
            run.tasks[number].started = job.started.map { $0 - start }
            run.tasks[number].ended = job.ended.map { $0 - start }
        }
        run.spans = log.spans(from: start, until: now) { clients.number(of: $0) }
        run.holds = log.gatherings.holds.map {
            StudyRun.Span(node: $0.node, task: $0.task, from: $0.from - start, to: $0.to - start)
        }
        run.abandonedCount = log.gatherings.abandonedCount
        run.preemptions = log.preemptions(from: start) { clients.number(of: $0) }
        run.claimLatencies = log.claims.filter { $0.asked >= start + run.warmUpEnd }
            .map { Double($0.latency) / 1e9 }
        run.end = now - start
        run.costs = costs - before
        run.fetchedBytes = counts.fetchedBytes
        run.violation = checker.violation
    }

    private func submit(
        _ tasks: [StudyRun.Task], of users: [StudyUser], areNamed: Bool, from start: Int64
    ) {
        for task in tasks {
            let due = start + task.submitted
            var spec = TaskSpec(command: ["sleep", "\(Double(task.service) / 1e9)"])
            spec.resources = task.demand
            spec.submitter = users[areNamed ? task.user : 0].name
            spec.priority = Int32(users[task.user].priority)
            spec.isPreemptible = users[task.user].isPreemptible
            spec.timeout = task.timeout.map { .nanoseconds($0) }
            if task.nodeCount > 1 { spec.ranks = RankSpec(count: task.nodeCount) }
            let wall = VirtualClock().wall(at: due)
            var job = Job(id: TaskID(at: wall, using: &clients.random), spec: spec)
            if let data = task.data {
                let tree = files.library.tree(of: .inputs(data.number), sizeBytes: data.sizeBytes)
                job.spec.files = TaskFiles(inputs: tree)
                // The data set's second copy already exists, so one acknowledgement is enough.
                (job.homes, job.ack) = (data.homes, .copies(1))
            }
            let number = clients.add(job)
            if task.nodeCount > 1 {
                let names = RankNames(task: job.id)
                log.gatherings.add(task: number, ranks: (0..<task.nodeCount).map(names.id))
            }
            queue.insert(.client(.submit(number)), at: due)
        }
    }

    private func finish(within limit: Duration) {
        run(until: now + limit.nanoseconds) {
            clients.endedCount == clients.jobs.count && log.gatherings.unfinishedCount == 0
        }
        if clients.endedCount < clients.jobs.count {
            let missing = clients.jobs.count - clients.endedCount
            checker.fail("\(missing) tasks have not ended", at: now)
        } else if log.gatherings.unfinishedCount > 0 {
            checker.fail("\(log.gatherings.unfinishedCount) ranks have not ended", at: now)
        }
    }

    /// Records whether a node holds a claim on a rank that has not started, according to that
    /// node's task table.
    func noteHold(of rank: TaskID, on machine: Machine) {
        guard log.gatherings.task(of: rank) != nil, let node = machine.node else { return }
        let own = node.task(rank)?.attempts.last { $0.node == node.id && $0.phase < .running }
        log.gatherings.saw(rank, on: machine.index, waitingUnder: own?.token, at: now)
    }

    private var costs: StudyRun.Costs {
        var costs = StudyRun.Costs()
        costs.claimRequests = counts.claimRequests
        costs.claims = counts.claims
        costs.denials = counts.denials
        costs.messages = counts.datagrams + counts.frames
        costs.bytes = counts.bytes
        costs.events = counts.events
        return costs
    }

    // MARK: Incidents

    private func plan(_ study: FairnessStudy, from start: Int64) {
        for (incident, nodes) in zip(study.incidents, study.incidentNodes) {
            queue.insert(
                .study(.begin(incident, nodes)), at: start + incident.start.nanoseconds)
            guard let end = incident.end else { continue }
            queue.insert(.study(.end(incident, nodes)), at: start + end)
        }
    }

    func perform(_ step: StudyStep) {
        switch step {
        case .begin(let incident, let nodes):
            switch incident.kind {
            case .loss: for node in nodes { reboot(machines[node]) }
            case .slow(let share): for node in nodes { changeSpeed(of: machines[node], by: share) }
            case .partition: forBothWays(nodes) { network.cut(from: $0, to: $1) }
            }
        case .end(let incident, let nodes):
            switch incident.kind {
            case .loss: for node in nodes { start(machines[node]) }
            case .slow(let share):
                for node in nodes { changeSpeed(of: machines[node], by: 1 / share) }
            case .partition: forBothWays(nodes) { network.mend(from: $0, to: $1) }
            }
        }
    }

    private func forBothWays(_ nodes: [Int], _ body: ([Int], [Int]) -> Void) {
        let inside = Set(nodes)
        let others = machines.indices.filter { !inside.contains($0) }
        body(nodes, others)
        body(others, nodes)
    }

    private func changeSpeed(of machine: Machine, by share: Double) {
        let old = machine.runtime.speed
        machine.runtime.speed = old * share
        let delays = log.changed(machine.index, from: old, to: old * share, at: now)
        for (id, delay) in delays {
            schedule(machine.runtime.postponed(id, by: delay), on: machine)
        }
    }
}
