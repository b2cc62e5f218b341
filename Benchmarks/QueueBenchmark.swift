import ArgumentParser
import Cluster
import Foundation
import Model

/// Measures how long a node takes to choose its next task, with a short and a long queue.
struct QueueBenchmark: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "queue", abstract: "Choosing the next task from 1,000 and 100,000 queued.")

    @Option(help: "How many choices one round times.") var count = 500
    @Option(help: "How many rounds each queue gets, in alternation.") var rounds = 15

    private static let mixes = [
        QueueMix(name: "one submitter"),
        QueueMix(name: "10 submitters, 3 priorities", submitters: 10, priorities: 3),
        QueueMix(name: "100 submitters, 3 priorities", submitters: 100, priorities: 3),
        QueueMix(name: "1,000 submitters", submitters: 1_000),
        QueueMix(name: "one submitter, few fit", fittingCount: 100),
        QueueMix(
            name: "10 submitters, 3 priorities, few fit", submitters: 10, priorities: 3,
            fittingCount: 100),
    ]

    func validate() throws {
        guard count > 0, rounds > 0 else {
            throw ValidationError("--count and --rounds must be 1 or more")
        }
    }

    func run() throws {
        let report = Self.mixes.flatMap { mix in [3, 1_000].map { compare(mix, nodeCount: $0) } }
        let json = try JSONSerialization.data(
            withJSONObject: ["cases": report], options: [.prettyPrinted, .sortedKeys])
        print(String(decoding: json, as: UTF8.self))
    }

    /// Times a node with 1,000 and one with 100,000 queued tasks; reports medians over `rounds`.
    private func compare(_ mix: QueueMix, nodeCount: Int) -> [String: Any] {
        let nodes = [1_000, 100_000].map { BackloggedNode(mix, queued: $0, nodeCount: nodeCount) }
        var times: [[BackloggedNode.Times]] = [[], []]
        for _ in 0..<rounds {
            for index in nodes.indices { times[index].append(nodes[index].run(count)) }
        }
        var report: [String: Any] = ["queue": mix.name, "nodes": nodeCount]
        let parts = [
            ("choice", \BackloggedNode.Times.choice), ("cycle", \.cycle), ("look", \.look),
        ]
        for (name, part) in parts {
            let medians = times.map { Sample($0.map { $0[keyPath: part] }).quantile(0.5) }
            report[name] = [
                "us_1000": tenth(medians[0]), "us_100000": tenth(medians[1]),
                "ratio": tenth(medians[1] / max(medians[0], 0.001)),
            ]
        }
        return report
    }
}

private struct QueueMix {
    let name: String
    var submitters = 1
    var priorities = 1
    /// How many of the newest queued tasks fit on the node.
    ///
    /// Each older task needs a GPU, a licence, cores or memory that the node lacks.
    var fittingCount = Int.max
}

/// Simulates a fully loaded node whose tasks end one at a time, while its queue length stays
/// constant.
private final class BackloggedNode {
    /// Mean times in microseconds.
    struct Times {
        /// The time of one stealing pass, which ends when it finds no further task.
        var choice = 0.0
        /// The time of one stealing pass, plus queueing, claiming and ending one task.
        var cycle = 0.0
        /// The duration of one scan for waiting tasks that smaller tasks have overtaken; a node
        /// scans at most once a second.
        var look = 0.0
    }

    private static let small = Resources(cpuMillis: 1_000, memoryBytes: 1 << 30)
    private static let misfits = [
        Resources(cpuMillis: 100, memoryBytes: 1 << 20, counts: .init([ResourceCounts.gpu: 1])),
        Resources(cpuMillis: 100, memoryBytes: 1 << 20, counts: .init(["licence": 1])),
        Resources(cpuMillis: 2_000, memoryBytes: 1 << 20),
        Resources(cpuMillis: 100, memoryBytes: 2 << 30),
    ]

    private var stealer: Stealer
    private var shares: ClusterShares
    private let keys: [QueueKey]
    /// The queue key of each running task in the cluster; the tasks end in rotation.
    private var running: [QueueKey] = []
    private var random = SeededGenerator(seed: 1)
    private var now = Instant.zero
    private var stepCount = 0

    init(_ mix: QueueMix, queued: Int, nodeCount: Int) {
        let ids = (0..<UInt64(nodeCount)).map { NodeID(Wide128(high: 0, low: $0)) }
        let busy = Self.misfits.reduce(.zero, +)
        stealer = Stealer(
            policy: .proportional(), capacity: busy + Self.small,
            ring: CandidateRing(of: ids[0], among: ids.dropFirst()))
        stealer.reserve(busy)
        shares = ClusterShares(
            capacity: (0..<4 * nodeCount).reduce(.zero) { sum, _ in sum + Self.small })
        keys = (0..<mix.submitters * mix.priorities).map {
            QueueKey(submitter: "user\($0 % mix.submitters)", priority: Int32($0 / mix.submitters))
        }
        for number in 0..<4 * nodeCount {
            running.append(keys[number % keys.count])
            shares.claimed(Self.small, by: running[number], at: now)
        }
        for number in 0..<queued {
            let misfit = Self.misfits[number / keys.count % Self.misfits.count]
            offer(queued - number <= mix.fittingCount ? Self.small : misfit, number % keys.count)
        }
        now = now + .seconds(120)
    }

    func run(_ count: Int) -> Times {
        let clock = ContinuousClock()
        var choice = Duration.zero
        let cycle = clock.measure {
            for _ in 0..<count {
                now = now + .seconds(1)
                var chosen: [TaskID] = []
                choice += clock.measure { chosen = choose() }
                precondition(chosen.count == 1, "one slot is free, and a task fits")
                finish(chosen[0])
            }
        }
        var look = Duration.zero
        now = now + .seconds(1)
        if let pass = stealer.beginPass(mayAsk: true, shares: shares, at: now) {
            look = clock.measure { _ = stealer.passedTasks(in: pass, at: now) }
        }
        let unit = Duration.microseconds(count)
        return Times(choice: choice / unit, cycle: cycle / unit, look: look / .microseconds(1))
    }

    private func choose() -> [TaskID] {
        guard var pass = stealer.beginPass(mayAsk: true, shares: shares, at: now) else { return [] }
        var chosen: [TaskID] = []
        while let choice = stealer.next(of: &pass, at: now) {
            stealer.ask(for: choice)
            chosen.append(choice.task)
        }
        return chosen
    }

    /// Simulates the task's grant, the end of another task, and a new submission to the same queue.
    private func finish(_ task: TaskID) {
        let line = Int(task.value.low)
        stealer.answered(task)
        stealer.remove(task)
        stepCount += 1
        shares.released(Self.small, by: running[stepCount % running.count])
        running[stepCount % running.count] = keys[line]
        shares.claimed(Self.small, by: keys[line], at: now)
        offer(Self.small, line)
    }

    /// Queues a task with arrival time zero, since equal ages make choosing a task slowest.
    private func offer(_ resources: Resources, _ line: Int) {
        stealer.offer(
            TaskID(Wide128(high: random.next(), low: UInt64(line))), resources: resources,
            key: keys[line], at: .zero, generator: random.split())
    }
}
