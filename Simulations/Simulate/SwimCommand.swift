import ArgumentParser
import SimulationHarness

/// `simulate swim`: compares the production membership protocol, on many nodes, with SWIM's theory.
struct SwimCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swim",
        abstract: "Compare the membership protocol with SWIM theory.",
        discussion: """
            Measures failure detection time, dissemination time, packet load and false positives. \
            Every node runs the production code with the lan profile. Exits with 1 if a result \
            differs from theory by more than 10% and sampling error does not explain it.

            Example: simulate swim --nodes 200 --events 20 --only joins,failures
            """)

    @Option(help: ArgumentHelp("Number of nodes, 8 to 10,000.", valueName: "count"))
    var nodes = 1_000

    @Option(
        help: ArgumentHelp("Random seed. The same seed prints the same table.", valueName: "number")
    )
    var seed: UInt64 = 1

    @Option(
        help: ArgumentHelp(
            "Number of joins, of leaves and of failures: 2 to 1,000, and under half of --nodes.",
            valueName: "count"))
    var events = 5

    @Option(
        help: ArgumentHelp(
            "Run only these parts, separated by commas: \(SwimCommand.names).", valueName: "list"))
    var only: String?

    @Option(name: .shortAndLong, help: ArgumentHelp("Output format.", valueName: "format"))
    var output = SwimFormat.table

    private static let names = SwimStudy.Part.allCases.map(\.rawValue).joined(separator: ", ")

    func validate() throws {
        guard (8...10_000).contains(nodes) else {
            throw ValidationError("--nodes must be between 8 and 10,000")
        }
        guard (2...1_000).contains(events), events < nodes / 2 else {
            throw ValidationError(
                "--events must be between 2 and 1,000, and less than half of --nodes")
        }
        _ = try parts()
    }

    func run() async throws {
        var study = SwimStudy(nodeCount: nodes, seed: seed)
        study.eventCount = events
        let fixed = study
        let parts = try parts()
        var rows: [SwimStudy.Part: [SwimRow]] = [:]
        await Crew.perform(parts, { ($0, fixed.rows(of: $0)) }) { rows[$0.0] = $0.1 }
        let report = SwimReport(
            nodeCount: nodes, seed: seed, rows: parts.flatMap { rows[$0] ?? [] })
        print(output == .json ? report.json : report.text, terminator: output == .json ? "" : "\n")
        if !report.misses.isEmpty { throw ExitCode.failure }
    }

    private func parts() throws -> [SwimStudy.Part] {
        guard let only else { return SwimStudy.Part.allCases }
        return try only.split(separator: ",", omittingEmptySubsequences: false).map { word in
            guard let part = SwimStudy.Part(rawValue: String(word)) else {
                throw ValidationError(
                    "--only: unknown part '\(word)'; use any of \(SwimCommand.names)")
            }
            return part
        }
    }
}

/// The output format.
enum SwimFormat: String, ExpressibleByArgument, CaseIterable {
    case table, json
}
