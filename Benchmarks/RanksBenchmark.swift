import ArgumentParser
import Foundation

/// Compares the latency of a four-node task and a one-node task in an idle cluster.
struct RanksBenchmark: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ranks",
        abstract: "Four daemons on this machine: 'client run --nodes 4' beside 'client run'.",
        discussion: """
            Times are in milliseconds, from the command until its last program has started, and \
            until the client returns. The two commands take turns, after one round that is not \
            timed. Needs root.
            """)

    @Option(help: "Number of times that each command is timed.") var rounds = 30

    private typealias Timing = (started: Double, returned: Double)

    private static let nodeCount = 4
    /// The wait before each command, so that removing the previous containers does not slow it.
    private static let pause = Duration.milliseconds(500)

    func validate() throws {
        guard rounds > 0 else { throw ValidationError("--rounds must be at least 1") }
    }

    func run() async throws {
        try await BenchFolder.use("ranks") { folder in
            let report = try await BenchNode.withCluster(
                of: Self.nodeCount, in: folder, options: ["--allow-host-network"], measure)
            try BenchFolder.print(report)
        }
    }

    private func measure(_ nodes: [BenchNode]) async throws -> [String: Any] {
        var (single, ranks): ([Timing], [Timing]) = ([], [])
        for round in 0...rounds {
            let node = nodes[round % nodes.count]
            let one = try await time(programs: 1, through: node)
            let all = try await time(programs: nodes.count, through: node)
            guard round > 0 else { continue }
            single.append(one)
            ranks.append(all)
        }
        return [
            "rounds": rounds,
            "started": compare(Sample(ranks.map(\.started)), with: Sample(single.map(\.started))),
            "returned": compare(
                Sample(ranks.map(\.returned)), with: Sample(single.map(\.returned))),
        ]
    }

    /// Runs one task; each rank prints its start time, from the same clock as this process.
    private func time(programs count: Int, through node: BenchNode) async throws -> Timing {
        try await Task.sleep(for: Self.pause)
        let options = count > 1 ? ["--nodes", "\(count)"] : []
        let begin = Date().timeIntervalSince1970
        let output = try await node.client(["run"] + options + ["date", "+%s.%N"])
        let end = Date().timeIntervalSince1970
        let starts = output.split(separator: "\n").compactMap { Double($0) }
        guard starts.count == count, let last = starts.max() else {
            throw BenchFailure("expected the times of \(count) programs, but got '\(output)'")
        }
        return ((last - begin) * 1_000, (end - begin) * 1_000)
    }

    private func compare(_ ranks: Sample, with single: Sample) -> [String: Double] {
        [
            "one_task_ms_p50": tenth(single.quantile(0.5)),
            "one_task_ms_p90": tenth(single.quantile(0.9)),
            "four_ranks_ms_p50": tenth(ranks.quantile(0.5)),
            "four_ranks_ms_p90": tenth(ranks.quantile(0.9)),
            "ratio": (ranks.quantile(0.5) / single.quantile(0.5) * 100).rounded() / 100,
        ]
    }
}
