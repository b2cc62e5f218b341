import APIClient
import ArgumentParser
import ControlAPI

/// `client kill`: sends a signal to running tasks.
struct KillCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kill", abstract: "Send a signal to running tasks.",
        discussion: """
            Only the task's main process gets the signal, and the task's restart policy still \
            applies. To stop all of its processes and prevent a restart, use 'client cancel'. \
            A name that could mean several tasks is refused; --name selects them all. With --nodes \
            every rank gets the signal, and with --launcher only rank 0.

            Example:
              client kill -s HUP --name web
            """)

    @OptionGroup var common: CommonOptions
    @Option(
        name: [.customShort("s"), .long],
        help: "Signal name or number, such as INT, SIGUSR1, RTMIN+1 or 10.")
    var signal = "KILL"
    @OptionGroup var selector: TaskSelector
    @Argument(help: .tasks)
    var ids: [String] = []

    func validate() throws { try selector.check(ids) }

    func run() async throws {
        let (connection, number) = try (common.connection, Quantities.signal(signal))
        let tasks = try await selector.tasks(or: ids, in: [.running], connection)
        try await connection.askOfEach(tasks) { try await connection.signal($0, number) }
    }
}
