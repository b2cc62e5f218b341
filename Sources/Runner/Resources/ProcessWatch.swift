import Model

/// Keeps the processes and threads of all tasks within the machine's process IDs.
struct ProcessWatch: Sendable {
    /// The limit on processes and threads for all tasks together.
    let countMax: UInt64
    private let cgroups: Cgroups
    private let nodeGroup: String

    /// The assumed maximum rate at which tasks start processes.
    private static let perSecondMax: UInt64 = 50_000

    /// Three quarters of the kernel's process limit; the rest is for other programs.
    static var countMaxOfMachine: UInt64 {
        let limits = ["pid_max", "threads-max"].compactMap {
            Files.text("/proc/sys/kernel/\($0)").flatMap { UInt64($0) }
        }
        return (limits.min() ?? 32_768) / 4 * 3
    }

    init(_ configuration: RunnerConfiguration, _ cgroups: Cgroups) {
        self.cgroups = cgroups
        countMax = configuration.processCountMax ?? ProcessWatch.countMaxOfMachine
        nodeGroup = configuration.nodeGroup
    }

    /// Sets the node's PID limit, and caps a new container at half of it.
    ///
    /// - Returns: A note for the user, if the task gets less than it asked for.
    func limit(_ group: String, of spec: TaskSpec) -> String? {
        guard cgroups.isUsable else { return nil }
        if cgroups.pidsLimit(of: nodeGroup) != countMax {
            cgroups.setPidsLimit(countMax, of: nodeGroup)
        }
        let share = countMax / 2
        guard spec.pidsLimit > share else { return nil }
        cgroups.setPidsLimit(share, of: group)
        return "--pids is lowered to \(share), the most that one task may have on this node"
    }

    /// Picks the task with the most processes once 7/8 of the node's PID limit is used, so that it
    /// is killed before forks fail.
    func check(_ tasks: [ContainerID: ContainerPaths]) -> (victim: ContainerID?, next: Duration) {
        let (count, threshold) = (cgroups.processCount(of: nodeGroup) ?? 0, countMax / 8 * 7)
        let next = Duration.lasting(
            threshold - min(threshold, count), at: ProcessWatch.perSecondMax, atMost: .seconds(1))
        guard count > threshold else { return (nil, next) }
        let counts = tasks.map { (cgroups.processCount(of: $1.group) ?? 0, $0) }
        // This sum excludes tasks that are already being killed.
        guard counts.reduce(0, { $0 + $1.0 }) > threshold else { return (nil, next) }
        return (counts.max { $0 < $1 }?.1, next)
    }
}
