package import Model

/// The parameters of a queueing system; with the seed they determine the run.
package struct QueueingSetting: Sendable {
    /// How many workers there are.
    package var workerCount: Int
    /// How many tasks a worker runs at a time.
    package var slotsPerWorker = 1
    /// The offered load as a fraction of total capacity: above 0, below 1.
    package var load: Double
    /// How long a task runs, in seconds.
    package var service = Distribution.exponential(mean: 1)
    /// The number of tasks per job; a job ends when its last task ends.
    package var tasksPerJob = 1
    /// Whether all tasks of a job run equally long.
    package var isServiceShared = true
    /// How long a message takes, in seconds.
    package var networkDelay = 0.0
    /// A fixed job list instead of random jobs; the system runs until all have ended.
    package var plan: [PlannedJob]?
    /// The users who submit the jobs in `plan`.
    package var users = [StudyUser("user")]
    /// Each worker's capacity; if empty, each has `slotsPerWorker` cores.
    package var capacities: [Resources] = []
    /// Speed factors, assigned to workers round-robin.
    package var speeds: [Double] = [1]
    /// The delay in seconds between a worker taking a task and starting its program.
    package var startup = Distribution.constant(0)
    /// If a job arrived before this time, in nanoseconds, its messages are not counted.
    package var uncountedUntil: Int64 = 0
    /// The seed of all random choices.
    package var seed: UInt64

    /// Makes a setting with every other value at its default.
    package init(workerCount: Int, load: Double, seed: UInt64) {
        self.workerCount = workerCount
        self.load = load
        self.seed = seed
    }

    /// The mean time between two jobs, in seconds.
    package var interval: Double {
        service.mean * Double(tasksPerJob)
            / (load * Double(workerCount) * Double(slotsPerWorker))
    }
}

/// A job of a fixed plan; its tasks arrive together and need equal resources.
package struct PlannedJob: Sendable {
    /// When the job arrives, in nanoseconds.
    package var arrived: Int64
    /// The resources that each of the job's tasks requests.
    package var demand: Resources
    /// How long the job's tasks run on a worker of speed 1, in nanoseconds.
    package var services: ArraySlice<Int64>
    /// The job's submitter, as an index into `QueueingSetting.users`.
    package var user: Int
    /// The data set that a worker needs to run the job's tasks, if any.
    package var data: StudyRun.DataSet?
    /// The time limit of each of the job's tasks, in nanoseconds; no task runs longer.
    package var timeout: Int64?
    /// How many workers each task occupies at once; only `BackfillQueue` supports more than one.
    package var nodeCount = 1

    /// Makes a job; the indices of `services` are the numbers of its tasks.
    package init(arrived: Int64, demand: Resources, services: ArraySlice<Int64>, user: Int = 0) {
        self.user = user
        self.arrived = arrived
        self.demand = demand
        self.services = services
    }
}

/// The result of a job, recorded when its last task starts; tasks are never preempted, so the end
/// time is already known.
package struct JobRecord: Sendable {
    /// The job's index in arrival order, from 0.
    package var number: Int
    /// When the job arrived, in seconds.
    package var arrived: Double
    /// The seconds from the job's arrival to the end of its last task.
    package var response: Double
}
