import Model
import NodeInspection
import Testing

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// A simulated cluster of four-core nodes, in which each task's command gives its run time.
///
/// A program that is stopped exits with 0.
final class BusyCluster {
    /// One attempt whose program was started.
    struct Run {
        let node: Int
        let id: ContainerID
        let spec: TaskSpec
        let start: Instant
        var end: Instant
        var hasEnded = false
        var cause: EndCause?
    }

    let cluster: FileCluster
    private(set) var runs: [Run] = []
    /// How long a program takes to exit after its stop signal.
    var stopTime: Duration = .seconds(1)
    private var specs: [ContainerID: TaskSpec] = [:]
    /// For each node, how many of its container commands have been carried out.
    private var done: [Int]
    private var lastNumber: UInt64 = 0

    /// Creates the cluster; `isHasty` shortens the waits of fair-share preemption from minutes to
    /// seconds.
    init(_ count: Int, isHasty: Bool = false, mutation: NodeMutation? = nil) throws {
        cluster = try FileCluster(count, mutation: mutation) { _, configuration in
            configuration.capacity = Resources(cpuMillis: 4_000, memoryBytes: 4 << 30)
            guard isHasty else { return }
            configuration.preemption.shareWait = .seconds(2)
            configuration.preemption.runTimeMin = .seconds(5)
            configuration.preemption.truce = .seconds(40)
            configuration.preemption.shareInterval = .seconds(1)
        }
        done = Array(repeating: 0, count: count)
    }

    static func task(
        cores: UInt32 = 1, seconds: Int = 100_000, by submitter: String = "ana",
        priority: Int32 = 0, timeout: Int? = nil, isPreemptible: Bool = false, on node: Int? = nil
    ) -> TaskSpec {
        var spec = FileCluster.plain(on: node)
        spec.command = ["sleep", "\(seconds)"]
        spec.resources = Resources(cpuMillis: cores * 1_000, memoryBytes: 1 << 20)
        (spec.submitter, spec.priority, spec.isPreemptible) = (submitter, priority, isPreemptible)
        spec.timeout = timeout.map { .seconds($0) }
        return spec
    }

    // MARK: Events

    /// Submits `count` tasks at once, and returns the first.
    @discardableResult
    func submit(_ count: UInt64 = 1, _ spec: (Int) -> TaskSpec) -> TaskID {
        let first = lastNumber + 1
        lastNumber += count
        cluster.insert(first...lastNumber, at: 0) { spec(Int($0 - first)) }
        return FileCluster.task(first)
    }

    @discardableResult
    func submit(_ spec: TaskSpec) -> TaskID { submit(1) { _ in spec } }

    /// Submits a task, and lets two seconds pass for its start.
    @discardableResult
    func launch(_ spec: TaskSpec) throws -> TaskID {
        let task = submit(spec)
        run(for: 2)
        try #require(start(of: task) != nil)
        return task
    }

    func run(for seconds: Int, until isDone: () -> Bool = { false }) {
        let end = cluster.now + .seconds(seconds)
        while cluster.now < end, !isDone() {
            cluster.run(for: .milliseconds(250))
            for node in done.indices {
                for (id, command) in cluster[node].commands[done[node]...] {
                    perform(command, id, on: node)
                }
                done[node] = cluster[node].commands.count
            }
            for index in runs.indices where !runs[index].hasEnded && runs[index].end <= cluster.now
            {
                runs[index].hasEnded = true
                cluster.tell(runs[index].node, .container(runs[index].id, .exited(.init(code: 0))))
                cluster.store(AttemptOutputs(), of: runs[index].id, on: runs[index].node)
            }
        }
    }

    /// Lets time pass until a task starts, and returns the seconds; `nil` if it does not.
    func secondsUntilStart(of task: TaskID, within seconds: Int) -> Double? {
        let begin = cluster.now
        run(for: seconds) { start(of: task) != nil }
        return start(of: task).map { ($0 - begin).seconds }
    }

    private func perform(_ command: ContainerCommand, _ id: ContainerID, on node: Int) {
        if case .create(let spec, _) = command { specs[id] = spec }
        if command == .start, let spec = specs[id] {
            let end = cluster.now + .seconds(Int(spec.command[1]) ?? 0)
            runs.append(Run(node: node, id: id, spec: spec, start: cluster.now, end: end))
        }
        guard let index = runs.firstIndex(where: { $0.id == id }) else { return }
        if case .noteEnd(let cause) = command { runs[index].cause = cause }
        if case .stop = command { runs[index].end = min(runs[index].end, cluster.now + stopTime) }
    }

    // MARK: Queries

    func start(of task: TaskID) -> Instant? { runs.first { $0.id.task == task }?.start }

    /// The tasks that were preempted, in the order of their starts.
    var victims: [TaskID] { runs.filter { $0.cause?.preemptor != nil }.map(\.id.task) }

    func runningCount(of submitter: String) -> Int {
        runs.count { !$0.hasEnded && $0.spec.submitter == submitter }
    }

    /// The nodes that keep room.
    var keepers: [Int] { done.indices.filter { (try? cluster.node($0) { $0.keptRoom }) != nil } }

    func wait(of task: TaskID, at node: Int = 0) throws -> WaitReason {
        try #require(try cluster.node(node) { $0.waits(at: cluster.now).wait(of: task) })
    }
}
