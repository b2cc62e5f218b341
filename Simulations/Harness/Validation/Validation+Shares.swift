import Model

/// Validates the reference scheduler and the ideal shares used in multi-user studies.
extension Validation {
    /// The example of the DRF paper (2011): a machine with 9 cores and 18 GB, user A with tasks of
    /// 1 core and 4 GB, and user B with tasks of 3 cores and 1 GB.
    static let dominantResourceFairness = ValidationCase(
        name: "drf", source: "Ghodsi et al. 2011, Dominant Resource Fairness, section 4.1",
        drives: "harness: CentralQueue, FairShares"
    ) { _, mutation in
        let machine = Resources(cpuMillis: 9_000, memoryBytes: 18 << 30)
        let demands = [
            Resources(cpuMillis: 1_000, memoryBytes: 4 << 30),
            Resources(cpuMillis: 3_000, memoryBytes: 1 << 30),
        ]
        let users = [StudyUser("A"), StudyUser("B")]
        let backlog = 10
        // A first task fills the machine until both users' tasks are queued.
        var tasks = [StudyRun.Task(job: 0, demand: machine, submitted: 0, service: 2)]
        for (user, demand) in demands.enumerated() {
            tasks += repeatElement(
                StudyRun.Task(job: user + 1, user: user, demand: demand, submitted: 1, service: 9),
                count: backlog)
        }
        var run = StudyRun(
            capacities: [machine], users: users, tasks: tasks, warmUpEnd: 0, lastSubmission: 1)
        var study = FairnessStudy()
        (study.delay, study.startup) = (DelayRange(.zero, .zero), .zero)
        let scheduler: Contender.Reference = mutation == .ignoresShares ? .central : .centralDRF
        scheduler.perform(study, &run)
        let fair = FairShares(
            of: users,
            demands: demands.map {
                ResourceTotal(Array(repeating: $0, count: backlog))
                    .shares(of: ResourceTotal([machine]))
            })
        func row(_ name: String, _ published: Double, _ ours: Double) -> ValidationRow {
            ValidationRow(
                name, published: published, tolerance: 1e-9,
                ours: Estimate(mean: ours, halfWidth: 0, count: 1))
        }
        return zip(users.indices, [3.0, 2]).flatMap { user, published in
            let running = run.tasks.count { $0.user == user && $0.started == 2 }
            return [
                row("running tasks of user \(users[user].name)", published, Double(running)),
                row("ideal dominant share of user \(users[user].name)", 2 / 3, fair[user]),
            ]
        }
    }
}
