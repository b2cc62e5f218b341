import Model

/// The tasks of a study, which depend only on its seed, so that all schedulers get the same tasks.
package struct Workload: Sendable {
    /// The unstarted tasks, in submission order.
    ///
    /// The tasks of a job are adjacent.
    package private(set) var tasks: [StudyRun.Task] = []
    /// The users; a task's `user` is an index into this list.
    package private(set) var users: [StudyUser]

    /// Draws the tasks.
    package init(_ study: FairnessStudy) {
        users = study.users
        if let trace = study.trace {
            replay(trace, study)
        } else {
            draw(study)
        }
        assignTimeouts(study)
        if study.dataSetCount > 0 { assignData(study) }
    }

    /// When the last task is submitted.
    package var lastSubmission: Int64 { tasks.last?.submitted ?? 0 }

    /// Whether any task runs on several nodes.
    var hasRanks: Bool { tasks.contains { $0.nodeCount > 1 } }

    // MARK: Drawn

    /// Draws the tasks, with one random generator per quantity, so that changing how one quantity
    /// is drawn does not affect the others.
    private mutating func draw(_ study: FairnessStudy) {
        var seeds = SeededGenerator(seed: study.seed)
        var arrivals = seeds.split()
        var services = seeds.split()
        var demands = seeds.split()
        var owners = seeds.split()
        let taskCount = study.drawnTaskCount
        let jobCount = (taskCount + study.tasksPerJob - 1) / study.tasksPerJob
        let times = study.arrivals.times(
            count: jobCount, interval: study.taskInterval * Double(study.tasksPerJob),
            using: &arrivals)
        let lengths = users.map { study.service.distribution(mean: study.meanSeconds(of: $0)) }
        tasks.reserveCapacity(taskCount)
        for (number, time) in times.enumerated() {
            let user = Workload.pick(study.users, using: &owners)
            let demand = study.demand(of: study.users[user], using: &demands)
            let count = min(study.tasksPerJob, taskCount - tasks.count)
            for _ in 0..<count {
                tasks.append(
                    StudyRun.Task(
                        job: number, user: user, demand: demand, submitted: time,
                        service: Int64(lengths[user].draw(using: &services) * 1e9),
                        nodeCount: users[user].nodeCount))
            }
        }
    }

    /// Gives each job a timeout, unless the trace already specifies it or the study disables
    /// timeouts.
    ///
    /// No task reaches its timeout, even on the slowest node, so all schedulers do the same work.
    ///
    /// Source: the run time estimates of Mu'alem and Feitelson (IEEE TPDS 2001), which are uniform
    /// between the true run time and a multiple of it.
    private mutating func assignTimeouts(_ study: FairnessStudy) {
        guard study.timeoutFactor > 0 || study.trace != nil else { return }
        var longest = Array(repeating: Int64(0), count: (tasks.last?.job ?? 0) + 1)
        for task in tasks { longest[task.job] = max(longest[task.job], task.service) }
        let slowest = study.speeds.min() ?? 1
        for (index, task) in tasks.enumerated() {
            let needed = Double(longest[task.job]) / slowest
            var timeout = study.trace?.jobs[task.job].timeout.map(Double.init)
            if timeout == nil, study.timeoutFactor > 0 {
                var random = SeededGenerator(seed: Digest.mix(UInt64(task.job), study.seed &* 3))
                timeout = needed * (1 + random.fraction() * (study.timeoutFactor - 1))
            }
            tasks[index].timeout = timeout.map { Int64(min(max($0, needed + 1e9), 1e18)) }
        }
    }

    /// Gives each job a random data set, and stores each data set on two nodes.
    private mutating func assignData(_ study: FairnessStudy) {
        for index in tasks.indices {
            var choice = SeededGenerator(seed: Digest.mix(study.seed, UInt64(tasks[index].job)))
            let number = choice.index(below: study.dataSetCount)
            var places = SeededGenerator(seed: Digest.mix(~study.seed, UInt64(number)))
            let first = places.index(below: study.nodeCount)
            let step = 1 + places.index(below: max(study.nodeCount - 1, 1))
            tasks[index].data = StudyRun.DataSet(
                number: number, sizeBytes: study.dataSetSize.bytes,
                homes: [first, (first + step) % study.nodeCount])
        }
    }

    /// Draws a user, weighted by `share`.
    private static func pick(_ users: [StudyUser], using random: inout SeededGenerator) -> Int {
        var rest = random.fraction() * users.reduce(0) { $0 + $1.share }
        for (place, user) in users.enumerated() {
            rest -= user.share
            if rest < 0 { return place }
        }
        return users.count - 1
    }

    // MARK: Recorded

    private mutating func replay(_ trace: StudyTrace, _ study: FairnessStudy) {
        var seeds = SeededGenerator(seed: study.seed)
        var demands = seeds.split()
        var places: [String: Int] = [:]
        for (place, user) in users.enumerated() { places[user.name] = place }
        for (number, job) in trace.jobs.enumerated() {
            var user = 0
            if !job.user.isEmpty {
                user = places[job.user] ?? users.count
                if user == users.count {
                    users.append(StudyUser(job.user))
                    places[job.user] = user
                }
            }
            let demand = job.demand ?? study.demand(of: users[user], using: &demands)
            for service in job.services {
                tasks.append(
                    StudyRun.Task(
                        job: number, user: user, demand: demand, submitted: job.submitted,
                        service: service, nodeCount: job.nodeCount ?? users[user].nodeCount))
            }
        }
    }
}

extension FairnessStudy {
    /// A task's resources: the user's values if set, else drawn from the study's lists.
    func demand(of user: StudyUser, using random: inout SeededGenerator) -> Resources {
        let cpu = cpus[random.index(below: cpus.count)]
        let bytes = memory[random.index(below: memory.count)]
        return Resources(
            cpuMillis: UInt32(((user.cpus > 0 ? user.cpus : cpu) * 1_000).rounded()),
            memoryBytes: user.memory.bytes > 0 ? user.memory.bytes : bytes.bytes)
    }

    /// The mean run time of a user's tasks in seconds.
    func meanSeconds(of user: StudyUser) -> Double {
        (user.meanService > .zero ? user.meanService : meanService).seconds
    }

    /// The mean time between submissions in seconds, chosen so that the utilisation of the
    /// cluster's scarcer resource equals `load`.
    var taskInterval: Double {
        let shares = users.reduce(0) { $0 + $1.share }
        var cpu = 0.0
        var bytes = 0.0
        for user in users {
            let meanCPU = user.cpus > 0 ? user.cpus : Statistics.mean(cpus)
            let meanBytes =
                user.memory.bytes > 0
                ? Double(user.memory.bytes) : Statistics.mean(memory.map { Double($0.bytes) })
            let length = meanSeconds(of: user) / meanService.seconds * Double(user.nodeCount)
            cpu += meanCPU * user.share / shares * length
            bytes += meanBytes * user.share / shares * length
        }
        var cores = 0.0
        var capacityBytes = 0.0
        for index in 0..<nodeCount {
            cores += Double(self.cores(of: index)) * speed(of: index)
            capacityBytes += Double(capacity(of: index).memoryBytes) * speed(of: index)
        }
        let need = max(cpu / cores, bytes / capacityBytes)
        return meanService.seconds * need / load
    }
}
