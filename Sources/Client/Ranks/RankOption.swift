import ArgumentParser
import ControlAPI
import Model

/// The option with which a command picks one rank of a task.
struct RankOption: ParsableArguments {
    @Option(
        name: .customLong("rank"),
        help: ArgumentHelp("Use this rank of a task that has --nodes, from 0.", valueName: "rank"))
    var number: Int?

    /// Refuses a rank that the task lacks; a node of an earlier version would ignore it.
    func check(_ task: TaskView) throws(InvalidInput) {
        guard let number else { return }
        guard let ranks = task.ranks else {
            throw InvalidInput("--rank needs a task with --nodes, and \(task.id) is not one")
        }
        guard ranks.indices.contains(number) else {
            throw InvalidInput(
                "--rank: task \(task.id) has no rank \(number); use 0 to \(ranks.count - 1)")
        }
    }
}
