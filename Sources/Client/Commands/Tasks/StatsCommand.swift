import APIClient
import ArgumentParser
import Console
import ControlAPI
import Foundation

/// `client stats`: what running tasks use at this moment.
struct StatsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stats", abstract: "Show the resource usage of running tasks.",
        discussion: """
            Without IDs, shows all running tasks except those whose nodes do not respond. With \
            --follow, repeats until the tasks finish; the CPU column then shows the percentage of \
            one core used between two samples. An array has a row for each running chunk, under \
            the ID of the chunk's first member. A task with --nodes has a row for each running rank.
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions
    @Flag(name: [.customShort("f"), .long], help: "Take a new sample every second.")
    var follow = false
    @OptionGroup var selector: TaskSelector
    @OptionGroup var rank: RankOption
    @Argument(help: .tasks)
    var ids: [String] = []

    private static let interval: Duration = .seconds(1)
    /// The maximum number of running attempts that a node lists in one response.
    private static let chunkCountMax = 10_000

    /// A task's previous sample, for computing its CPU percentage.
    private struct Mark {
        var time: ContinuousClock.Instant
        var cpuSeconds: Double
    }

    /// A task or array member to measure, or one rank of a task.
    private typealias Target = (id: String, rank: Int?)

    func validate() throws {
        if selector.isGiven { try selector.check(ids) }
        guard rank.number == nil || !ids.isEmpty else {
            throw ValidationError("--rank needs a task; name one.")
        }
    }

    func run() async throws {
        let connection = try common.connection
        let named = try await findTasks(connection)
        var marks: [String: Mark] = [:]
        while true {
            let (stats, hasArrays) = try await measure(named, connection)
            try show(stats, &marks)
            // Keep following an unfinished array even if nothing runs now: its next chunk may be
            // about to start.
            guard follow, !stats.isEmpty || hasArrays else { return }
            try await Task.sleep(for: StatsCommand.interval)
        }
    }

    /// Looks up the named tasks; if there are several, reports and skips unknown ones.
    private func findTasks(_ connection: Connection) async throws -> [TaskView] {
        var found: [TaskView] = []
        for id in ids {
            do {
                let task = try await connection.findTask(id)
                try task.check(rank: rank.number)
                found.append(task)
            } catch let error as ServerError where ids.count > 1 {
                Output.notice(error.message)
            }
        }
        return found
    }

    /// Samples the selected tasks; if there are several, skips those that are not running.
    private func measure(_ named: [TaskView], _ connection: Connection) async throws -> (
        [StatsView], hasArrays: Bool
    ) {
        var wanted = named.flatMap(targets)
        var arrays: Set<String> = []
        if ids.isEmpty {
            try await selector.forEachTask(in: [.running], connection) { task in
                if task.array == nil { wanted += targets(in: task) } else { arrays.insert(task.id) }
            }
            wanted += try await runningChunks(of: arrays, connection).map { ($0, nil) }
        }
        var stats: [StatsView] = []
        for (id, rank) in wanted {
            do {
                stats.append(try await connection.stats(of: id, rank: rank))
            } catch let error as ServerError where ids.count != 1 || wanted.count > 1 || follow {
                // A task may have ended since it was listed.
                if !ids.isEmpty, !follow { Output.notice(error.message) }
            }
        }
        return (stats, !arrays.isEmpty)
    }

    private func targets(in task: TaskView) -> [Target] {
        guard rank.number == nil, task.state == .running, let ranks = task.ranks else {
            return [(task.id, rank.number)]
        }
        return ranks.filter { $0.ended == nil || $0.rank == 0 }.map { (task.id, $0.rank) }
    }

    /// The first array member of each running chunk; a chunk's members share one container.
    private func runningChunks(
        of arrays: Set<String>, _ connection: Connection
    ) async throws -> [String] {
        guard !arrays.isEmpty else { return [] }
        return try await connection.runningChunks(limit: Self.chunkCountMax)
            .firstMembers(of: arrays).map(\.description)
    }

    private func show(_ stats: [StatsView], _ marks: inout [String: Mark]) throws {
        switch list.output {
        case .json: try Output.line(try JSONText(of: stats), isFollowed: follow)
        case .name:
            var shown: Set<String> = []
            for task in stats where shown.insert(task.id).inserted {
                try Output.line(task.id, isFollowed: follow)
            }
        case .table, .wide:
            var table = Table(
                header: [
                    "ID", "NODE", "CPU TIME", "CPU", "MEMORY", "LIMIT", "PEAK", "READ", "WRITTEN",
                    "PIDS",
                ])
            for task in stats {
                let isShared = task.unnamedLimits?.contains("memory") == true
                table.rows.append([
                    list.shown(task.id), task.node ?? "-", UsageText.seconds(task.usage.cpuSeconds),
                    StatsCommand.share(of: task, &marks), UsageText.bytes(task.memory),
                    isShared ? "shared" : UsageText.bytes(task.memoryLimit),
                    UsageText.peak(task.usage),
                    UsageText.bytes(task.usage.read), UsageText.bytes(task.usage.written),
                    "\(task.pids)",
                ])
            }
            if stats.contains(where: { $0.rank != nil }) {
                let column = ["RANK"] + stats.map { $0.rank.map { "\($0)" } ?? "-" }
                table.rows = zip(table.rows, column).map { $0 + [$1] }
            }
            if stats.contains(where: { $0.gpus != nil }) {
                let cells = stats.map { $0.gpus ?? [] }.map {
                    [GPUText.use(of: $0) ?? "-", GPUText.memory(of: $0) ?? "-"]
                }
                table.rows = zip(table.rows, [["GPU", "GPU MEMORY"]] + cells).map { $0 + $1 }
            }
            for line in table.lines { try Output.line(line, isFollowed: follow) }
        }
    }

    /// A task's CPU use since its last sample, as a percentage of one core.
    private static func share(of task: StatsView, _ marks: inout [String: Mark]) -> String {
        let now = Mark(time: .now, cpuSeconds: task.usage.cpuSeconds)
        let key = "\(task.id) \(task.rank ?? 0)"
        defer { marks[key] = now }
        guard let before = marks[key] else { return "-" }
        let passed = (now.time - before.time) / .seconds(1)
        guard passed > 0 else { return "-" }
        return String(format: "%.0f%%", (now.cpuSeconds - before.cpuSeconds) / passed * 100)
    }
}
