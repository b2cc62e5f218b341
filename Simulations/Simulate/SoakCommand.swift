import ArgumentParser
import Foundation
import SimulationHarness

/// `simulate soak`: runs thousands of seeds.
struct SoakCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "soak",
        abstract: "Run thousands of fault simulations on all cores and print a summary.",
        discussion: """
            Prints progress, and each failing seed with the command that replays it. Exits with 1 \
            if any seed fails. To resume after an interruption, use the --from and --seeds values \
            in the last progress line.

            Example: simulate soak --seeds 10000 --json soak.json
            """)

    @OptionGroup var options: ScenarioOptions

    @Option(help: ArgumentHelp("Number of seeds to run.", valueName: "count"))
    var seeds = 10_000

    @Option(name: .customLong("from"), help: ArgumentHelp("First seed.", valueName: "seed"))
    var first: UInt64 = 1

    @Flag(name: .customLong("stop"), help: "Stop at the first failure.")
    var stopsAtFailure = false

    @Option(
        name: .customLong("json"),
        help: ArgumentHelp("Write the summary to this file as JSON.", valueName: "file"))
    var path: String?

    func validate() throws {
        guard (1...100_000_000).contains(seeds) else {
            throw ValidationError("--seeds must be between 1 and 100,000,000")
        }
        let folder = path.map { URL(fileURLWithPath: $0).deletingLastPathComponent().path }
        guard folder.map(FileManager.default.isWritableFile(atPath:)) ?? true else {
            throw ValidationError("--json: directory \(folder ?? "") is missing or not writable")
        }
    }

    func run() async throws {
        var soak = Soak(options: options, first: first, count: seeds)
        soak.stopsAtFailure = stopsAtFailure
        let total = seeds
        var told = 0
        soak.progress = { tally in
            guard tally.seeds * 20 / total > told else {
                return
            }
            told = tally.seeds * 20 / total
            let next = tally.firstSeed &+ UInt64(tally.seeds)
            print("\(tally.text); next: --from \(next) --seeds \(total - tally.seeds)")
            fflush(nil)
        }
        let tally = try await soak.run()
        for (name, count) in tally.faults.sorted(by: { $0.key < $1.key }) {
            print("  \(name): \(count.incidents) times in \(count.runs) runs")
        }
        print(
            "  a minority stayed offline in \(tally.minorities) runs; \(tally.entriesCompared) "
                + "committed entries compared")
        print(tally.text)
        if let path { try Data(tally.json.utf8).write(to: URL(fileURLWithPath: path)) }
        if !tally.failures.isEmpty { throw ExitCode.failure }
    }
}
