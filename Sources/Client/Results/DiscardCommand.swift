import ArgumentParser
import ControlAPI
import NIOHTTP1

/// `client discard`: gives up results without fetching them.
struct DiscardCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "discard", abstract: "Give up a task's results without fetching them.",
        discussion: """
            The results then count as fetched: nodes remove them when they need room, and the \
            task is kept only as long as one without results. Until then 'client cp' still works. \
            --name, --label, --mine and --submitter select the tasks with unfetched results.

            Examples:
              client discard thesis
              client discard --mine
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var targets: TaskTargets

    func run() async throws {
        let connection = try await reporting { try Connection(common.node) }
        var tasks = targets.ids
        if targets.selector.isGiven {
            _ = try await reporting {
                try await targets.selector.forEachTask(in: [], isUnfetched: true, connection) {
                    tasks.append($0.id)
                }
            }
            if tasks.isEmpty { Output.error("client: none of those tasks has unfetched results") }
        }
        var hasFailed = false
        for task in tasks {
            do {
                Output.line(try await reporting { try await discard(task, connection) })
            } catch let failure as ClientFailure {
                Output.error("client: \(failure.message)")
                hasFailed = true
            }
        }
        if hasFailed { throw ExitCode(1) }
    }

    /// Returns the task's ID.
    private func discard(_ name: String, _ connection: Connection) async throws -> String {
        let task = try await connection.findTask(name)
        do {
            _ = try await connection.ask(.POST, "\(APIPaths.task(task.id))/discard")
        } catch let error as ServerError where error.status == 404 && task.keptUntil == nil {
            throw ClientFailure(connection.upgradeAdvice(for: "discard results"))
        }
        if !task.isTerminal {
            Output.error("client: task \(task.id) has not ended; what it leaves is given up")
        }
        return task.id
    }
}
