import APIClient
import ArgumentParser
import Console
import ControlAPI

/// `client health`: whether work can start, and what to do if anything is wrong.
struct HealthCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health", abstract: "Check that work can start, and how many nodes may fail.",
        discussion: """
            Shows the whole cluster, with a remedy for each problem. Exits with 1 if there is a \
            problem: no quorum, no node that accepts tasks, a dead node, clocks that disagree, a \
            daemon that can't be reached, or a node with trouble in its lease, disk, container \
            runtime, memory, file store, address, ports, mounts or GPUs.

            Notes do not change the exit code: drained nodes, also while they are down, suspect \
            nodes, nodes with --no-tasks, options in which nodes differ, mixed versions, fewer \
            than three nodes, and unfetched results that are lost or have one copy.
            """)

    /// How the report is shown.
    enum Format: String, ExpressibleByArgument, CaseIterable { case text, json }

    @OptionGroup var common: CommonOptions
    @Option(name: .shortAndLong, help: .format) var output: Format = .text

    func run() async throws {
        let health: HealthView
        do {
            health = try await common.connection.health(withResults: true)
        } catch let error as Unreachable {
            health = Self.report(of: error)
        }
        switch output {
        case .json: try Output.json(health)
        case .text: Output.lines(HealthCommand.lines(of: health).map { ShortID.shown($0) })
        }
        guard health.healthy else { throw ClientExit(1) }
    }

    static func lines(of health: HealthView) -> [String] {
        ["\(health.healthy ? "healthy" : "unhealthy"): \(health.summary)", health.tolerance]
            .filter { !$0.isEmpty }
            + health.findings.flatMap { finding in
                ["\(finding.severity == "note" ? "note" : "problem"): \(finding.message)"]
                    + (finding.remedy.map { ["  -> \($0)"] } ?? [])
            }
    }

    /// A health report for an unreachable daemon, so that monitoring tools get the usual format.
    private static func report(of error: Unreachable) -> HealthView {
        var health = HealthView(
            healthy: false, canStartWork: false, summary: "The cluster's state is unknown.",
            tolerance: "", node: error.node)
        health.findings = [
            HealthFindingView(
                isFailure: true, code: "unreachable",
                message: "can't reach the node at \(error.node) (\(error.cause))",
                remedy: error.remedy, nodes: [])
        ]
        return health
    }
}
