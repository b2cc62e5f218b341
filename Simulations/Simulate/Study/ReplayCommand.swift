import ArgumentParser
import Foundation
import SimulationHarness

/// `simulate replay`: replays a cluster's recorded jobs under Magpie and under a central queue.
struct ReplayCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replay",
        abstract: "Replay a cluster's job history under Magpie and under a central queue.",
        discussion: """
            Reads the Standard Workload Format (SWF), and reports every job that it leaves out or \
            changes. Prints a table, and writes the same files as 'simulate study'. CPU time grows \
            with nodes times jobs, so start with a part of a long trace. Docs/Studies.md shows how \
            to get such a file from Slurm's sacct.

            Example: simulate replay lab.swf --from 30d --for 7d
            """)

    @Argument(help: "Trace in the Standard Workload Format, plain or compressed with gzip.")
    var file: String

    @Option(
        help: ArgumentHelp(
            "Number of nodes. Defaults to the header's MaxNodes, or with --cores to MaxProcs / cores.",
            valueName: "count")
    )
    var nodes: Int?

    @Option(
        help: ArgumentHelp(
            "Cores per node. Defaults to the header's MaxProcs divided by its MaxNodes.",
            valueName: "count"))
    var cores: Int?

    @Option(
        help: ArgumentHelp(
            "Memory per node, such as 256G. By default, memory never limits.", valueName: "size"))
    var nodeMemory: String?

    @Option(
        help: ArgumentHelp(
            "Skip this much time after the first submission, such as 30d.", valueName: "duration"))
    var from: String?

    @Option(
        name: .customLong("for"),
        help: ArgumentHelp("Replay the jobs submitted within this time.", valueName: "duration"))
    var length: String?

    @Option(help: ArgumentHelp("Replay at most this many jobs.", valueName: "count"))
    var maxJobs: String?

    @Option(
        help: ArgumentHelp(
            "What to do with a job wider than a node: split (the default), ranks (one task on "
                + "several nodes) or drop.",
            valueName: "action"))
    var wide: String?

    @Option(
        help: ArgumentHelp(
            "Policies and reference schedulers to compare, separated by commas.", valueName: "list")
    )
    var policy = "proportional,centralEASY"

    @Option(
        help: ArgumentHelp(
            "Directory for the results. Defaults to replay-NAME for the file NAME.swf.",
            valueName: "dir"))
    var out: String?

    func run() async throws {
        do {
            let plan = try plan()
            let folder = out ?? "replay-\(name)"
            let report = try await StudyRunner.report(on: plan, in: folder, jobs: .max)
            print("\(report.text)\n\n\(StudyFiles.written(to: folder))")
        } catch let error as StudyFileError {
            throw ValidationError(error.description)
        } catch let error as StudyError {
            throw ValidationError(error.description)
        }
    }

    /// The study that the options ask for.
    func plan() throws -> StudyPlan {
        let text = try TraceFile(path: file).text()
        guard SWFLog.describes(text, path: file) else {
            throw ValidationError(
                "\(file): line 1 is neither a ';' comment nor the 18 numbers of the Standard "
                    + "Workload Format; replay other formats with the parameter trace of a study")
        }
        let log: SWFLog
        do throws(StudyError) { log = try SWFLog(text) } catch {
            throw ValidationError("\(file): \(error)")
        }
        let policies = try [Contender](option: policy).map(\.text)
        var plan = StudyPlan(
            title: "Replay of \(name)",
            question: "How long would these jobs have waited? The first tenth of the submission "
                + "period fills the cluster, and is not measured.",
            policies: policies.map { StudyPlan.Setting(name: $0, value: $0) },
            measures: ReplayCommand.measures, command: "simulate replay \(file) --policy \(policy)")
        let size = try size(of: log)
        let ample = min(max(log.bytesPerProcessorMax * Double(size.cores), 0x1p36), 0x1p50)
        let settings: [(option: String, name: String, value: String?)] = [
            ("nodes", "nodes", size.nodes.text), ("cores", "cores", size.cores.text),
            (
                "node-memory", "node_memory",
                nodeMemory ?? ByteCount(UInt64(ample.rounded(.up))).text
            ),
            ("from", "trace_from", from), ("for", "trace_for", length),
            ("max-jobs", "trace_jobs", maxJobs), ("wide", "trace_wide", wide),
        ]
        for case (let option, let name, let value?) in settings {
            do throws(StudyError) { try plan.replace(name, by: value) } catch {
                throw ValidationError("--\(option) \(value): \(error)")
            }
            plan.command += " --\(option) \(value)"
        }
        plan.parameters += [
            StudyPlan.Setting(name: "probe_scale", value: FairnessStudy.probeScaleMax.text),
            StudyPlan.Setting(name: "trace", value: file),
        ]
        plan.traces = [file: text]
        plan.baseline = policies.count > 1 ? policies.last : nil
        plan.figures = [StudyFigure.Kind.distribution(.wait), .distribution(.slowdown)].map {
            StudyFigure($0, series: StudyPlan.policyName)
        }
        for cell in plan.cells {
            if let problem = try plan.study(of: cell).problem { throw problem }
        }
        return plan
    }

    private static let measures: [Measure] = [
        .waitMean, .waitP50, .waitP95, .waitMax, .largeWaitP95, .smallWaitP95, .slowdownMean,
        .utilisation, .makespan, .multiNodeWaitP95, .gatheringIdle,
    ]

    private var name: String {
        String(URL(fileURLWithPath: file).lastPathComponent.prefix { $0 != "." })
    }

    /// The cluster's size from the options, or else from the trace's header.
    private func size(of log: SWFLog) throws -> (nodes: Int, cores: Int) {
        func processors(per count: Int?) -> Int? {
            guard let all = log.processorCount, let count else { return nil }
            return max(1, all / max(1, count))
        }
        guard let cores = cores ?? processors(per: log.nodeCount ?? nodes),
            let nodes = nodes ?? processors(per: self.cores) ?? log.nodeCount
        else {
            throw ValidationError(
                "\(file): the header lacks MaxNodes or MaxProcs; give --nodes and --cores")
        }
        return (nodes, cores)
    }
}
