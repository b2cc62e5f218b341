import APIClient
import ArgumentParser
import Console
import ControlAPI

/// `client discard`: gives up results without fetching them.
struct DiscardCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "discard", abstract: "Give up a task's results without fetching them.",
        discussion: """
            The results then count as fetched: nodes remove them when they need room, and the \
            task is kept only as long as one without results. Until then 'client cp' still works, \
            except for files that a node keeps without storing them, which go at once. \
            --name, --label and --mine select your tasks with unfetched results, and --submitter \
            those of another.

            Examples:
              client discard thesis
              client discard --mine
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var targets: TaskTargets

    func run() async throws {
        let connection = try common.connection
        var tasks = targets.ids
        var selector = targets.selector
        if selector.isGiven {
            if !selector.owner.isGiven { selector.owner.mine = true }
            try await selector.forEachTask(in: [], isUnfetched: true, connection) {
                tasks.append($0.id)
            }
            if tasks.isEmpty { Output.notice("none of those tasks has unfetched results") }
        }
        var hasFailed = false
        for task in tasks {
            do {
                Output.line(try await reporting { try await discard(task, connection) })
            } catch let failure as ClientFailure {
                Output.notice(failure.message)
                hasFailed = true
            }
        }
        if hasFailed { throw ClientExit(1) }
    }

    private func discard(_ name: String, _ connection: Connection) async throws -> String {
        let task = try await connection.findTask(name)
        if name == task.name, let owner = task.submitter,
            try await connection.access().name != owner
        {
            throw ClientFailure(
                "the newest task named \(name) belongs to \(owner); for yours, use --name; for that "
                    + "one, give its ID, \(task.id)")
        }
        try await connection.discard(task)
        if !task.isTerminal {
            Output.notice("task \(task.id) has not ended; what it leaves is given up")
        } else if task.results?.isAwaited != true, task.outputs?.kept?.isThere != true,
            task.array?.retryOf == nil
        {
            Output.notice("task \(task.id) had no unfetched results; see: client list --unfetched")
        }
        return ShortID.shown(task.id)
    }
}
