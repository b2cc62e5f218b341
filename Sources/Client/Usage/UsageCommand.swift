import ArgumentParser
import ControlAPI
import Model
import NIOCore
import NIOHTTP1

/// `client usage`: what each submitter's tasks have taken of the cluster.
struct UsageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "usage", abstract: "Show resource usage and task counts by submitter.",
        discussion: """
            Covers the tasks that the cluster still keeps, by default those of the last 7 days. \
            Running tasks count up to now, and an array counts as its members.

            CORE-HOURS, GIB-HOURS and GPU-HOURS are what tasks reserved, times their run time. A \
            task without --cpus or --memory counts with its measured CPU time or peak memory, if \
            that is more. CPU-HOURS is the measured CPU time of attempts that have ended.

            Examples:
              client usage --mine
              client usage --since 2026-11-23 --until 2026-11-24 -o csv
            """)

    /// How the report is shown.
    enum Format: String, ExpressibleByArgument, CaseIterable {
        case table, wide, json, csv
    }

    @OptionGroup var common: CommonOptions
    @Option(
        name: [.customShort("o"), .long], help: ArgumentHelp("Output format.", valueName: "format"))
    var output: Format = .table
    @OptionGroup var owner: SubmitterOptions
    @Option(
        help: ArgumentHelp(
            "Count from this time on: a duration ago (24h), a timestamp (2026-11-24T10:00:00, "
                + "local time unless Z or an offset follows), or seconds since 1970.",
            valueName: "time"))
    var since: String?
    @Option(
        help: ArgumentHelp("Count up to this time. Same formats as --since.", valueName: "time"))
    var until: String?

    func run() async throws {
        let report = try await reporting { try await fetch(from: try Connection(common.node)) }
        let table = UsageTable(report: report)
        switch output {
        case .json: Output.line(try json(report))
        case .csv: try? Output.deliver(table.csv.utf8, to: 1)
        case .table, .wide: for line in table.lines(isWide: output == .wide) { Output.line(line) }
        }
        guard output != .json else { return }
        for caveat in table.caveats { Output.error("client: \(caveat)") }
    }

    private func fetch(from connection: Connection) async throws -> UsageReport {
        let now = WallTime.now
        var parameters: [(String, String)] = []
        for case (let name, let text?) in [("since", since), ("until", until)] {
            parameters.append((name, Quantities.text(try WallTime(option: name, text, now: now))))
        }
        if let name = try await owner.name(on: connection) {
            parameters.append(("submitter", name))
        }
        return try await connection.askNewRoute(for: "report usage") {
            try await connection.ask(
                .GET, Connection.path(APIPaths.usage, parameters), as: UsageReport.self,
                timeout: .minutes(2))
        }
    }
}
