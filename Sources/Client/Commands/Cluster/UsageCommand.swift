import APIClient
import ArgumentParser
import Console
import Model

/// `client usage`: the resources that each submitter's tasks have used.
struct UsageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "usage", abstract: "Show resource usage and task counts by submitter.",
        discussion: """
            Covers the last 400 days, since each node keeps daily totals of what it has run. \
            Running tasks count up to now, and an array counts as its members.

            CORE-HOURS, GIB-HOURS and GPU-HOURS are what tasks reserved, times their run time. A \
            task without --cpus or --memory counts with its measured CPU time or peak memory, if \
            that is more. CPU-HOURS is the measured CPU time of attempts that have ended.

            Examples:
              client usage --mine
              client usage --since 2027-01-01 --until 2028-01-01 -o csv
            """)

    /// How the report is shown.
    enum Format: String, ExpressibleByArgument, CaseIterable {
        case table, wide, json, csv
    }

    @OptionGroup var common: CommonOptions
    @Option(name: .shortAndLong, help: .format) var output: Format = .table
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
        let (connection, now) = (try common.connection, WallTime.now)
        let report = try await connection.usage(
            since: WallTime(option: "since", since, now: now),
            until: WallTime(option: "until", until, now: now), of: owner.name(on: connection))
        let table = UsageTable(report: report)
        switch output {
        case .json: try Output.json(report)
        case .csv: try? Output.deliver(table.csv.utf8, to: 1)
        case .table, .wide: Output.lines(table.lines(isWide: output == .wide))
        }
        guard output != .json else { return }
        for caveat in table.caveats { Output.notice(caveat) }
    }
}
