import APIClient
import ArgumentParser
import Console
import ControlAPI
import Foundation

/// `client top`: the dashboard's overview in a terminal.
struct TopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top", abstract: "Show a live overview of the cluster.",
        discussion: """
            Shows the cluster's health, the queue, the nodes, each submitter's share and the \
            running tasks. Queued and running counts include array members. For each node, USE \
            is what its tasks use, RES what they have reserved, and ALL what it offers; '-' \
            means unknown.

            Press n, u or t to scroll through the nodes, users or tasks, o for the overview, and q \
            to quit. With --once or -o json, or if the output is not a terminal, prints once. Set \
            NO_COLOR to turn colors off.
            """)

    /// How the overview is shown.
    enum Format: String, ExpressibleByArgument, CaseIterable {
        case table, json
    }

    private static let intervalSeconds = 0.5...3_600
    /// The width of output that does not go to a terminal.
    private static let pipeWidth = 120

    @OptionGroup var common: CommonOptions
    @Option(name: .shortAndLong, help: .format) var output: Format = .table
    @Option(help: ArgumentHelp("Time between updates, from 0.5s to 1h.", valueName: "duration"))
    var interval = "2s"
    @Flag(help: "Print the overview once and exit.")
    var once = false

    func validate() throws { _ = try pause() }

    func run() async throws {
        let node = try common.connection
        let snapshot = try await reporting { try await TopSnapshot(from: node) }
        guard output == .table else { return try Output.json(snapshot) }
        let environment = ProcessInfo.processInfo.environment
        let canRedraw = Screen.columns != nil && environment["TERM"] != "dumb"
        let usesColor = canRedraw && environment["NO_COLOR", default: ""].isEmpty
        guard canRedraw, !once else {
            let lines = TopPage(snapshot).allLines(width: Screen.columns ?? Self.pipeWidth)
            let text = lines.map { $0.terminalText(usesColor: usesColor) + "\n" }.joined()
            try? Output.deliver(text.utf8, to: 1)
            return
        }
        var session = TopSession(snapshot, of: node, interval: try pause(), usesColor: usesColor)
        await session.run()
    }

    private func pause() throws -> Duration {
        guard let seconds = try? Quantities.seconds(interval),
            Self.intervalSeconds.contains(seconds)
        else {
            throw ValidationError("--interval \(interval): expected a duration from 0.5s to 1h")
        }
        return .seconds(seconds)
    }
}
