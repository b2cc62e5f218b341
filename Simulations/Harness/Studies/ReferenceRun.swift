import Model

extension Contender.Reference {
    /// A new instance of this reference scheduler.
    var scheduler: any ReferenceScheduler {
        switch self {
        case .central: CentralQueue()
        case .centralDRF: CentralQueue(order: .dominantShare)
        case .centralEASY(let rules): BackfillQueue(rules)
        case .centralData(let wait): DataQueue(wait: wait)
        case .lateBinding(let ratio): LateBinding(ratio: ratio)
        case .batchSampling(let ratio): SampledPlacement(choices: ratio, isBatched: true)
        case .perTaskSampling(let d): SampledPlacement(choices: d)
        case .randomPlacement: SampledPlacement(choices: 1)
        }
    }

    /// Runs a study's tasks under this scheduler, with the study's mean network delay and start-up
    /// times.
    func perform(_ study: FairnessStudy, _ run: inout StudyRun) {
        perform(scheduler, study, &run)
    }

    private func perform(
        _ scheduler: some ReferenceScheduler, _ study: FairnessStudy, _ run: inout StudyRun
    ) {
        let system = QueueingSystem(run.setting(study))
        var scheduler = scheduler
        system.run(by: &scheduler) { _ in true }
        run.spans = system.spans.sorted { ($0.to, $0.task) < ($1.to, $1.task) }
        for span in run.spans {
            run.tasks[span.task].started = span.from
            run.tasks[span.task].ended = span.to
        }
        run.holds = system.holds
        run.end = system.now
        run.fetchedBytes = system.copies.fetchedBytes
        run.costs.messages = system.messageCount
        run.costs.events = system.eventCount
        let missing = run.tasks.count { $0.ended == nil }
        if missing > 0 {
            run.violation = Violation(message: "\(missing) tasks have not ended", time: system.now)
        }
    }
}

extension StudyRun {
    /// This run's tasks and machines as a setting for a reference scheduler.
    func setting(_ study: FairnessStudy) -> QueueingSetting {
        var setting = QueueingSetting(
            workerCount: capacities.count, load: min(study.load, 0.99), seed: study.seed)
        let services = tasks.map(\.service)
        var plan: [PlannedJob] = []
        var first = tasks.startIndex
        while first < tasks.endIndex {
            let end = tasks[first...].firstIndex { $0.job != tasks[first].job } ?? tasks.endIndex
            plan.append(
                PlannedJob(
                    arrived: tasks[first].submitted, demand: tasks[first].demand,
                    services: services[first..<end], user: tasks[first].user))
            plan[plan.count - 1].data = tasks[first].data
            plan[plan.count - 1].timeout = tasks[first].timeout
            plan[plan.count - 1].nodeCount = tasks[first].nodeCount
            first = end
        }
        setting.plan = plan
        setting.users = users
        setting.capacities = capacities
        setting.speeds = study.speeds
        setting.networkDelay = study.delay.meanSeconds
        setting.startup = .uniform(0.3 * study.startup.seconds, 1.7 * study.startup.seconds)
        setting.uncountedUntil = warmUpEnd
        return setting
    }
}

extension Workload {
    /// Each task's fair wait: its wait in one central queue for all machines, ignoring incidents.
    ///
    /// The wait is fair in that no later arrival can delay a task in that queue.
    ///
    /// Source: Sabin, Sadayappan, "Unfairness Metrics for Space-Sharing Parallel Job Schedulers"
    /// (JSSPP 2005).
    func fairWaits(_ study: FairnessStudy) -> [Int64] {
        var run = StudyRun(study, self)
        Contender.Reference.central.perform(study, &run)
        return run.tasks.map { ($0.started ?? $0.submitted) - $0.submitted }
    }

    /// Each user's dominant share under a central queue with Dominant Resource Fairness.
    func centralShares(_ study: FairnessStudy) -> [Double] {
        var run = StudyRun(study, self)
        Contender.Reference.centralDRF.perform(study, &run)
        return run.heldShares.map(\.dominant)
    }
}
