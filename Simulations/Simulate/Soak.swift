import Foundation
import Glibc
import SimulationHarness

/// Runs consecutive seeds on all cores.
struct Soak {
    var options: ScenarioOptions
    var first: UInt64
    var count: Int
    /// Whether to stop after the first failing seed.
    var stopsAtFailure = false
    /// Called with the tally after each batch.
    var progress: ((Tally) -> Void)?

    /// The number of seeds per batch.
    ///
    /// A soak stops only between batches, so that no seed below a failing one is left untested.
    private static let lotSize = 64

    /// Runs all seeds; prints each one that fails, with its replay command.
    func run() async throws -> Tally {
        var tally = Tally(firstSeed: first)
        let begin = ContinuousClock.now
        let before = Soak.processorSeconds
        var next = 0
        RunsUnderWay.tellAtEnd()
        while next < count, !(stopsAtFailure && !tally.failures.isEmpty) {
            let end = min(count, next + Soak.lotSize)
            let scenarios = try (next..<end).map {
                try options.scenario(first &+ UInt64($0))
            }
            let command = "simulate run \(options.text)--seed "
            await Crew.perform(
                scenarios,
                { scenario in
                    RunsUnderWay.perform(command + "\(scenario.seed) --trace") {
                        World.run(scenario)
                    }
                }
            ) { report in
                tally.add(report, replay: command + "\(report.seed) --trace")
                guard report.violation != nil else { return }
                print(Summary.line(report))
                print(Summary.violation(report, options))
                // Flush now, since a later trap would lose buffered output.
                fflush(nil)
            }
            next = end
            tally.wallSeconds = (ContinuousClock.now - begin) / .seconds(1)
            tally.coreSeconds = Soak.processorSeconds - before
            progress?(tally)
        }
        return tally
    }

    /// The processor time of this process so far.
    private static var processorSeconds: Double {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
}
