import ArgumentParser
import SimulationHarness

/// Runs the program `simulate` with this process's arguments.
package func runSimulate() async { await SimulateCommand.main() }

/// The simulator's command line.
struct SimulateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "simulate",
        abstract: "Run Magpie's production core on simulated networks, disks and clocks.",
        discussion: """
            Simulations run in virtual time and start no containers. The same seed and options \
            always give the same run.
            """,
        subcommands: [
            RunCommand.self, SoakCommand.self, FairnessCommand.self, StudyCommand.self,
            ReplayCommand.self, ValidateCommand.self, SwimCommand.self, ScheduleCommand.self,
            OutagesCommand.self, GPUsCommand.self,
        ])
}
