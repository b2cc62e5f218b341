import ArgumentParser
import SimulationHarness

/// `simulate gpus`: measures what parts of GPUs do for small tasks, and to whole-card tasks.
struct GPUsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "gpus",
        abstract: "Compare completion times with and without --gpu-memory.",
        discussion: """
            On four GPUs of 80 GB, one user submits 40 tasks that need 8 GB for a minute. A \
            colleague submits six whole-card tasks of two minutes, one a minute. Prints the mean and \
            the longest time from submission to end, in seconds. Tasks that share a card also share \
            its time, so the parts are run with several slowdowns.

            Example: simulate gpus --seed 2
            """)

    @Option(help: ArgumentHelp("Random seed.", valueName: "number"))
    var seed: UInt64 = 1

    func run() throws {
        show(["SMALL TASKS TAKE", "SMALL MEAN", "SMALL LONGEST", "WHOLE MEAN", "WHOLE LONGEST"])
        for slowdown in [nil, 1, 3, 10] as [Double?] {
            let study = GPUPartStudy(slowdown: slowdown, seed: seed)
            if let violation = study.violation {
                print(violation.message)
                throw ExitCode.failure
            }
            let times = [study.small, study.whole].flatMap { [$0.mean, $0.longest] }
            let name = slowdown.map { "parts, time × \(Int($0))" } ?? "whole cards"
            show([name] + times.map { Format.fixed($0, 0) })
        }
    }

    private func show(_ cells: [String]) {
        let padded = cells.dropLast().map {
            $0 + String(repeating: " ", count: max(18 - $0.count, 1))
        }
        print(padded.joined() + (cells.last ?? ""))
    }
}
