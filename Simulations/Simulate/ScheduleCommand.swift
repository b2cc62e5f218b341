import ArgumentParser
import SimulationHarness

/// `simulate schedule`: runs a per-minute schedule for a long time, and measures the state that
/// nodes keep.
struct ScheduleCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "schedule",
        abstract: "Check that a per-minute schedule leaves bounded state.",
        discussion: """
            Goes through every run, and prints the largest sizes of the nodes' state in each tenth \
            of the time. Exits with 1 if a run does not start exactly once, or if a size still grows \
            in the second half.

            Example: simulate schedule --days 30 --nodes 3
            """)

    @Option(help: ArgumentHelp("Simulated time, 4 to 3,650 days.", valueName: "count"))
    var days = 365

    @Option(help: ArgumentHelp("Number of nodes, 1 to 20.", valueName: "count"))
    var nodes = 1

    func validate() throws {
        guard (4...3_650).contains(days) else {
            throw ValidationError("--days must be between 4 and 3,650")
        }
        guard (1...20).contains(nodes) else {
            throw ValidationError("--nodes must be between 1 and 20")
        }
    }

    func run() throws {
        var soak = ScheduleSoak(nodeCount: nodes)
        do {
            try soak.check(runCount: days * 1_440) { runCount, sizes in
                print("\(runCount) runs: " + sizes.map { "\($1) \($0)" }.joined(separator: ", "))
            }
        } catch {
            print("VIOLATION: \(error)")
            throw ExitCode.failure
        }
    }
}
