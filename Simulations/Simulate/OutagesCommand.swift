import ArgumentParser
import SimulationHarness

/// `simulate outages`: measures what each partition policy costs jobs that run for minutes to days.
struct OutagesCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "outages",
        abstract: "Compare the partition policies under outages and crashes.",
        discussion: """
            Follows single jobs of 10 minutes to 3 days through random events, with the lease and \
            the patience of a real cluster. Prints the core-hours that are lost for each 1,000 of \
            work, and the mean and 99th percentile of completion time over the job's length. Rates \
            are for one node in 30 days. Lengths are lognormal: one in ten is over 13 times the median.

            Example: simulate outages --deaths 2 --checkpoint-every 300
            """)

    private static let usual = OutageStudy()
    private static let rates = 0.0...30
    private static let lengths = 1.0...604_800
    private static let jobs: KeyValuePairs<String, Double> = [
        "10 min": 600, "1 h": 3_600, "8 h": 28_800, "3 days": 259_200,
    ]
    private static let policies: KeyValuePairs<String, OutageStudy.Policy> = [
        "rerun": .rerun, "wait": .wait, "pause 5m": .pause(patience: 300),
        "pause 30m": .pause(patience: 1_800), "pause 2h": .pause(patience: 7_200),
        "pause 8h": .pause(patience: 28_800),
    ]

    @Option(help: ArgumentHelp("How often a node is cut off alone.", valueName: "rate"))
    var cuts = usual.cuts.perMonth

    @Option(help: ArgumentHelp("How often the lock loses its quorum.", valueName: "rate"))
    var outages = usual.outages.perMonth

    @Option(help: ArgumentHelp("How often a node crashes.", valueName: "rate"))
    var deaths = usual.deaths.perMonth

    @Option(help: ArgumentHelp("Median length of a cut or an outage.", valueName: "seconds"))
    var length = usual.cuts.median

    @Option(help: ArgumentHelp("Median time until a crashed node is back.", valueName: "seconds"))
    var repair = usual.deaths.median

    @Option(help: ArgumentHelp("Give the jobs checkpoints at this interval.", valueName: "seconds"))
    var checkpointEvery: Double?

    @Option(help: ArgumentHelp("Random seed.", valueName: "number"))
    var seed: UInt64 = 1

    func validate() throws {
        guard [cuts, outages, deaths].allSatisfy(Self.rates.contains) else {
            throw ValidationError("--cuts, --outages and --deaths must be between 0 and 30")
        }
        guard [length, repair, checkpointEvery ?? 1].allSatisfy(Self.lengths.contains) else {
            throw ValidationError(
                "--length, --repair and --checkpoint-every must be between 1 and 604,800")
        }
    }

    func run() {
        var study = OutageStudy()
        study.cuts = .init(perMonth: cuts, median: length)
        study.outages = .init(perMonth: outages, median: length)
        study.deaths = .init(perMonth: deaths, median: repair)
        study.checkpointInterval = checkpointEvery
        show(["JOB", "POLICY", "LOST", "MEAN TIME", "P99 TIME"])
        for (job, seconds) in Self.jobs {
            for (name, policy) in Self.policies {
                let result = study.run(length: seconds, under: policy, seed: seed)
                let stretches = [result.meanStretch, result.tailStretch].map { Format.fixed($0, 3) }
                show([job, name, Format.fixed(result.lostPerThousand, 1)] + stretches)
            }
        }
    }

    private func show(_ cells: [String]) {
        let padded = cells.dropLast().map {
            $0 + String(repeating: " ", count: max(12 - $0.count, 1))
        }
        print(padded.joined() + (cells.last ?? ""))
    }
}
