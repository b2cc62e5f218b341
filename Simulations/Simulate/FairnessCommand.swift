import ArgumentParser
import Foundation
import Model
import SimulationHarness

/// `simulate fairness`: compares policies by load balance, wait times and cost.
struct FairnessCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fairness",
        abstract: "Compare work-stealing policies on one workload, without faults.",
        discussion: """
            Prints a table, and writes a CSV file and an HTML report with plots. To sweep \
            parameters or resume after an interruption, use 'simulate study'.

            Example: simulate fairness --nodes 20 --policy proportional,central --seeds 3
            """)

    @Option(help: ArgumentHelp("Number of nodes, 1 to 2,000.", valueName: "count"))
    var nodes = 50

    @Option(
        help: ArgumentHelp(
            "Policies to compare, separated by commas: \(Contender.policyNames). Reference "
                + "schedulers: \(Contender.referenceNames).", valueName: "list"))
    var policy = "proportional,none,random"

    @Option(
        help: ArgumentHelp(
            "Fraction of all cores that tasks keep busy, above 0 and below 1.",
            valueName: "fraction"))
    var load = 0.8

    @Option(help: ArgumentHelp("Number of tasks. Defaults to 20 per node.", valueName: "count"))
    var tasks: Int?

    @Option(help: ArgumentHelp("Mean run time of a task.", valueName: "seconds"))
    var service = 8.0

    @Option(help: ArgumentHelp("Number of cores per node.", valueName: "count"))
    var cores = 4

    @Flag(help: "Give every second node twice as many cores.")
    var uneven = false

    @Option(
        help: ArgumentHelp(
            "Level of detail: whole runs the entire production core; stealing models table "
                + "replication as a delay, for large runs.", valueName: "level")
    )
    var fidelity = Fidelity.whole

    @Option(help: ArgumentHelp("Random seed. It determines the workload.", valueName: "number"))
    var seed: UInt64 = 1

    @Option(
        help: ArgumentHelp(
            "Number of consecutive seeds. Confidence intervals need at least two.",
            valueName: "count"))
    var seeds = 1

    @Option(
        help: ArgumentHelp("Path prefix of the .csv and .html output files.", valueName: "prefix"))
    var output = "fairness"

    func validate() throws {
        guard (1...2_000).contains(nodes), (1...1_024).contains(cores) else {
            throw ValidationError(
                "--nodes must be between 1 and 2,000, and --cores between 1 and 1,024")
        }
        guard load > 0, load < 1, service > 0, service <= 3_600 else {
            throw ValidationError(
                "--load must be between 0 and 1 (exclusive), and --service above 0 and at most 3,600"
            )
        }
        guard (1...1_000_000).contains(tasks ?? 1) else {
            throw ValidationError("--tasks must be between 1 and 1,000,000")
        }
        guard (1...StudyPlan.seedsMax).contains(seeds) else {
            throw ValidationError("--seeds must be between 1 and \(StudyPlan.seedsMax)")
        }
        let folder = URL(fileURLWithPath: output + ".csv").deletingLastPathComponent().path
        guard FileManager.default.isWritableFile(atPath: folder) else {
            throw ValidationError("--output: directory \(folder) is missing or not writable")
        }
        _ = try policies()
    }

    func run() async throws {
        let plan = try plan()
        let behaviour = StudyTrial.behaviour
        var records: [(cell: Int, record: StudyRecord)] = []
        var violations: [Violation] = []
        let first = seed
        await Crew.perform(try plan.trials()) { trial in
            (trial.cell, trial.run(behaviour: behaviour, withSpans: trial.study.seed == first))
        } _: { cell, made in
            switch made {
            case .success(let record): records.append((cell, record))
            case .failure(let violation): violations.append(violation)
            }
        }
        let report = StudyReport(
            StudyOutcome(plan: plan, behaviour: behaviour, records: records))
        try Data(report.csv.utf8).write(to: URL(fileURLWithPath: output + ".csv"))
        try Data(report.html.utf8).write(to: URL(fileURLWithPath: output + ".html"))
        print(report.text)
        print("\nwritten: \(output).csv, \(output).html")
        for violation in violations { print("VIOLATION: \(violation)") }
        if !violations.isEmpty { throw ExitCode.failure }
    }

    // MARK: The study

    private func plan() throws -> StudyPlan {
        var study = FairnessStudy(
            seed: seed, nodeCount: nodes, taskCount: tasks ?? 20 * nodes, load: load)
        study.meanService = .nanoseconds(Int64(service * 1e9))
        study.coresPerNode = cores
        study.fidelity = fidelity
        if uneven { study.sizes = [1, 2] }
        var plan = StudyPlan(
            title: "Work-stealing policies compared", question: question(study),
            policies: try policies().map { StudyPlan.Setting(name: $0.text, value: $0.text) },
            measures: StudyFile.usualMeasures, command: command(study))
        plan.parameters = FairnessStudy.parameters.compactMap { parameter in
            let value = parameter.text(study)
            guard !["policy", "seed"].contains(parameter.name), value != parameter.usual else {
                return nil
            }
            return StudyPlan.Setting(name: parameter.name, value: value)
        }
        plan.firstSeed = seed
        plan.seedCount = seeds
        let all: [StudyFigure.Kind] = [
            .distribution(.wait), .distribution(.slowdown), .nodes, .imbalance,
        ]
        plan.figures = all.map { StudyFigure($0, series: StudyPlan.policyName) }
        var timeline = StudyFigure(.timeline(from: 0, to: 60), series: nil)
        timeline.only = [
            StudyPlan.Sweep(name: StudyPlan.policyName, values: [plan.policies[0].name])
        ]
        plan.figures.append(timeline)
        return plan
    }

    private func question(_ study: FairnessStudy) -> String {
        """
        \(Format.count(study.nodeCount)) nodes with \(Format.count(study.coreCount)) cores \
        in total, loaded to \(Format.fixed(100 * load, 0)) % by \
        \(Format.count(study.taskCount)) tasks of \(Format.seconds(service)) on average, submitted \
        at random nodes. All policies see the same tasks. An ideal central queue \
        (M/M/\(study.coreCount)) would wait \(Format.seconds(study.idealWaitSeconds)) on average.
        """
    }

    /// The command that makes this report again.
    private func command(_ study: FairnessStudy) -> String {
        let words = [
            "simulate fairness --nodes \(nodes) --policy \(policy) --load \(load)",
            "--tasks \(study.taskCount) --service \(service) --cores \(cores)",
        ]
        return
            (words + (uneven ? ["--uneven"] : [])
            + (fidelity == .whole ? [] : ["--fidelity \(fidelity.text)"])
            + ["--seed \(seed) --seeds \(seeds)"])
            .joined(separator: " ")
    }

    private func policies() throws -> [Contender] { try [Contender](option: policy) }
}

extension [Contender] {
    /// Reads the value of `--policy`.
    init(option policy: String) throws {
        var seen: Set<String> = []
        let contenders: [Contender]
        do { contenders = try [Contender](text: policy) } catch {
            throw ValidationError("--policy: \(error)")
        }
        guard !contenders.isEmpty else {
            throw ValidationError("--policy is empty; name at least one policy")
        }
        guard contenders.count <= StudyFile.policiesMax else {
            throw ValidationError("--policy lists more than \(StudyFile.policiesMax) policies")
        }
        for contender in contenders where !seen.insert(contender.text).inserted {
            throw ValidationError("--policy lists \(contender.text) twice")
        }
        self = contenders
    }
}

extension Fidelity: ExpressibleByArgument {}
