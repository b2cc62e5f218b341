import ArgumentParser
import Foundation
import SystemPackage

/// Benchmarks arrays and dependencies against `xargs`, HyperQueue and an earlier version.
struct ArraysBenchmark: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "arrays",
        abstract: "Arrays, chains and bulk cancels, beside xargs and HyperQueue.",
        discussion: """
            Every member runs 'true'. The tools take turns, and figures are medians over the rounds. \
            Each part starts new daemons: one for chunks, containers and chain, and three for \
            million and bulk-cancel. Needs root.
            """)

    enum Part: String, CaseIterable, ExpressibleByArgument {
        case chunks, containers, million, chain
        case bulkCancel = "bulk-cancel"
    }

    @Option(help: "Part to measure; may be repeated.") var part: [Part] = Part.allCases
    @Option(help: "Number of members that run in chunks of 100.") var members = 20_000
    @Option(help: "Number of members that get a container each.") var containers = 500
    @Option(help: "Number of tasks in the chain.") var links = 100
    @Option(help: "Number of queued tasks that are canceled by label.") var queued = 100_000
    @Option(help: "Number of times that chunks, containers and chain are timed.") var rounds = 3
    @Option(help: "Python interpreter that has the hyperqueue package.") var python = "python3"
    @Option(help: "Daemon of an earlier version, whose rate of containers is measured too.")
    var baseline: String?

    func validate() throws {
        guard [members, containers, links, queued, rounds].allSatisfy({ $0 > 0 }) else {
            throw ValidationError("every number must be at least 1")
        }
    }

    func run() async throws {
        var report: [String: Any] = ["rounds": rounds]
        for part in part {
            try await BenchFolder.use("arrays") { folder in
                let count = part == .million || part == .bulkCancel ? 3 : 1
                report[part.rawValue] = try await BenchNode.withCluster(of: count, in: folder) {
                    try await measure(part, $0, folder).json
                }
            }
        }
        try BenchFolder.print(report)
    }

    private func measure(_ part: Part, _ nodes: [BenchNode], _ folder: String) async throws
        -> Figures
    {
        let trial = ArrayTrial(node: nodes[0])
        // The first container also builds the node's root file system.
        try await nodes[0].client(["run", "true"])
        switch part {
        case .chunks: return try await chunks(trial, folder)
        case .containers: return try await containers(trial, folder)
        case .million: return try await million(trial, nodes)
        case .chain: return try await chain(trial)
        case .bulkCancel:
            var figures = Figures()
            let (command, closed) = try await trial.cancelByLabel(count: queued)
            figures.add("command_seconds", command)
            figures.add("all_closed_seconds", closed)
            figures.aim("command_under_10_s", command < 10)
            figures.aim("all_closed_under_10_s", closed < 10)
            return figures
        }
    }

    private func chunks(_ trial: ArrayTrial, _ folder: String) async throws -> Figures {
        var figures = Figures()
        let hyperQueue = await HyperQueue(python: python)
        for round in 0..<rounds {
            let rate = try await trial.runArray(of: members, chunk: 100)
            figures.add("magpie_per_second", rate.perSecond)
            let seconds = try await timeInSeconds {
                try await Tool.run("/bin/sh", ["-c", "seq \(members) | xargs -P2 -n1 true"])
            }
            figures.add("xargs_per_second", Double(members) / seconds)
            guard let hyperQueue else { continue }
            let theirs = try await hyperQueue.run(count: members, in: "\(folder)/hq\(round)")
            figures.add("hyperqueue_per_second", Double(members) / theirs)
        }
        let own = figures["magpie_per_second"]
        figures.aim("half_of_xargs", own >= figures["xargs_per_second"] / 2)
        if hyperQueue != nil {
            figures.aim("1.5_times_hyperqueue", own >= 1.5 * figures["hyperqueue_per_second"])
        }
        return figures
    }

    private func containers(_ trial: ArrayTrial, _ folder: String) async throws -> Figures {
        var figures = Figures()
        for _ in 0..<rounds {
            let rate = try await trial.runArray(of: containers, chunk: 1)
            figures.add("per_second", rate.perSecond)
            figures.add("daemon_cpu_ms", rate.daemonMilliseconds)
            guard let baseline else { continue }
            let old = try await BenchNode.start(
                9, in: folder, daemon: FilePath(baseline), ["start"])
            do {
                let rate = try await ArrayTrial(node: old).runTasks(count: containers)
                figures.add("baseline_per_second", rate.perSecond)
                figures.add("baseline_daemon_cpu_ms", rate.daemonMilliseconds)
            } catch {
                await old.stop()
                throw error
            }
            await old.stop()
        }
        figures.aim("daemon_cpu_within_4_ms", figures["daemon_cpu_ms"] <= 4)
        if baseline != nil {
            let wanted = 1.4 * figures["baseline_per_second"]
            figures.aim("1.4_times_baseline", figures["per_second"] >= wanted)
        }
        return figures
    }

    private func million(_ trial: ArrayTrial, _ nodes: [BenchNode]) async throws -> Figures {
        var figures = Figures()
        let before = nodes.map(\.memory.anonymousMiB)
        let (submit, cancel) = try await trial.submitAndCancel(members: 1_000_000)
        let growth = zip(nodes, before).map { $0.memory.anonymousMiB - $1 }.max() ?? 0
        figures.add("submit_seconds", submit)
        figures.add("cancel_seconds", cancel)
        figures.add("daemon_growth_mib", growth)
        figures.aim("submit_under_1_s", submit < 1)
        figures.aim("cancel_under_5_s", cancel < 5)
        figures.aim("growth_within_20_mib", growth <= 20)
        return figures
    }

    private func chain(_ trial: ArrayTrial) async throws -> Figures {
        var figures = Figures()
        for _ in 0..<rounds {
            figures.add("link_ms", try await trial.runChain(links: links) * 1_000)
            for _ in 0..<10 { figures.add("lone_task_ms", try await trial.runLoneTask() * 1_000) }
        }
        figures.aim("link_within_30_ms_more", figures["link_ms"] <= figures["lone_task_ms"] + 30)
        return figures
    }
}

/// Named measurements, and whether they meet their goals.
private struct Figures {
    private var values: [String: [Double]] = [:]
    private var aims: [String: Bool] = [:]

    mutating func add(_ name: String, _ value: Double) { values[name, default: []].append(value) }

    mutating func aim(_ name: String, _ isMet: Bool) { aims[name] = isMet }

    /// The named measurement's median.
    subscript(name: String) -> Double { Sample(values[name] ?? []).quantile(0.5) }

    var json: [String: Any] {
        var json: [String: Any] = ["aims_met": aims]
        for name in values.keys { json[name] = (self[name] * 100).rounded() / 100 }
        return json
    }
}
