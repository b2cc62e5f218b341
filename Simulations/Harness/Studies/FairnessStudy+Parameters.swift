import Model

extension FairnessStudy {
    /// All parameters that can be set by name.
    package static let parameters: [StudyParameter] = cluster + tasks + measuring

    private static let cluster: [StudyParameter] = [
        StudyParameter("seed", "number", "random seed", \.seed),
        StudyParameter(
            "policy", "name(argument=value,…)",
            "scheduling policy: \(Contender.policyNames); or \(Contender.referenceNames)",
            \.policy),
        StudyParameter("nodes", "count", "number of nodes", \.nodeCount, in: 1...10_000),
        StudyParameter(
            "cores", "count", "cores of a node of size 1", \.coresPerNode, in: 1...1_024),
        StudyParameter(
            "node_memory", "bytes", "memory of a node of size 1", \.memoryPerNode,
            in: ByteCount(1 << 20)...ByteCount(1 << 50)),
        StudyParameter(
            "sizes", "list", "relative node sizes, assigned round-robin", \.sizes, each: 0.01...100),
        StudyParameter(
            "speeds", "list", "relative node speeds, assigned round-robin; they divide run times",
            \.speeds, each: 0.01...100),
        StudyParameter("delay", "duration-duration", "range of the one-way packet delay", \.delay),
        StudyParameter(
            "startup", "duration",
            "mean container start time; uniform from 0.3 to 1.7 times this",
            \.startup, in: .zero ... .seconds(60)),
        StudyParameter(
            "incidents", "name(argument=value,…),…",
            "scheduled node faults: loss, slow(speed), partition; each takes at, share, for",
            \.incidents),
        StudyParameter(
            "retention", "duration", "how long nodes keep finished tasks in memory",
            \.retention, in: .seconds(1) ... .seconds(86_400)),
        StudyParameter(
            "fidelity", "whole, stealing",
            "level of detail: whole runs the entire production core on every node; stealing runs "
                + "the scheduler and the lock, and models table replication as a delay",
            \.fidelity),
        StudyParameter(
            "probe_scale", "factor",
            "makes probes, lease renewals, repairs and housekeeping this many times rarer, so that "
                + "virtual hours cost less", \.probeScale, in: 1...probeScaleMax),
        StudyParameter(
            "fair_share", "yes, no",
            "with no, Magpie gets all tasks from one submitter, and orders them by age",
            \.hasFairShare),
    ]

    private static let tasks: [StudyParameter] = [
        StudyParameter(
            "tasks", "count", "number of tasks", \.taskCount, in: 1...taskCountMax),
        StudyParameter(
            "tasks_per_node", "count",
            "raises the number of tasks to this many per node, up to a million in all",
            \.tasksPerNode, in: 0...taskCountMax),
        StudyParameter(
            "load", "share", "offered load, as a fraction of the cluster's scarcer resource",
            \.load,
            in: 0.001...2),
        StudyParameter(
            "arrivals", "name(argument=value,…)",
            "arrival process: regular, poisson, bursts(size), onOff(on,off), "
                + "diurnal(period,amplitude)", \.arrivals),
        StudyParameter(
            "mean", "duration", "mean run time of a task", \.meanService,
            in: .milliseconds(1) ... .seconds(86_400)),
        StudyParameter(
            "service", "name(argument=value,…)",
            "run time distribution: constant, exponential, uniform, pareto(shape,spread), "
                + "lognormal(sigma)", \.service),
        StudyParameter(
            "timeouts", "factor",
            "gives each job a timeout, uniform from its run time to this many times that (0 for none)",
            \.timeoutFactor, in: 0...1_000),
        StudyParameter(
            "job_tasks", "count", "tasks per job, submitted together", \.tasksPerJob,
            in: 1...100_000),
        StudyParameter(
            "cpus", "list", "cores per task, drawn from this list", \.cpus, each: 0.001...1_024),
        StudyParameter(
            "memory", "list", "memory per task, drawn from this list", \.memory,
            each: ByteCount(0)...ByteCount(1 << 50)),
        StudyParameter(
            "data_sets", "count",
            "data sets, each on two nodes at first; every job needs one on its node (0 for none)",
            \.dataSetCount, in: 0...taskCountMax),
        StudyParameter(
            "data_size", "bytes", "size of each data set; nodes fetch 100 MiB a second",
            \.dataSetSize, in: ByteCount(1)...ByteCount(1 << 34)),
        StudyParameter(
            "users", "name(argument=value,…),…",
            "submitting users, each with weight (entitlement), share (of the tasks), priority, "
                + "preemptible, nodes (per task), and cpus, memory and mean (per task and node; "
                + "0 uses the study's value)",
            nonEmpty: \.users),
        StudyParameter(
            "trace", "path",
            "workload file to replay, in the Standard Workload Format or with lines "
                + "submit,cpu,memory,duration,user or submit n mean t1 … tn",
            \.tracePath),
        StudyParameter(
            "trace_from", "duration", "time after the trace's first submission that is skipped",
            \.tracePart.start, in: .zero ... .seconds(10_000 * 86_400)),
        StudyParameter(
            "trace_for", "duration", "replays the jobs submitted within this time (0 for all)",
            \.tracePart.length, in: .zero ... .seconds(10_000 * 86_400)),
        StudyParameter(
            "trace_jobs", "count", "replays at most this many jobs (0 for all)",
            \.tracePart.jobCountMax, in: 0...taskCountMax),
        StudyParameter(
            "trace_wide", "split, ranks, drop",
            "what to do with a Standard Workload Format job that is wider than a node", \.wideJobs),
    ]

    private static let measuring: [StudyParameter] = [
        StudyParameter(
            "warmup", "share", "initial fraction of the submission period that is not measured",
            \.warmUpShare,
            in: 0...0.9),
        StudyParameter(
            "starvation", "ratio",
            "multiple of its fair time after which a waiting task is starved",
            \.starvationFactor, in: 1...1_000_000),
    ]
}
