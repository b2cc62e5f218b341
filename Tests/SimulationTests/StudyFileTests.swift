import Foundation
@testable import Simulate
import SimulationHarness
import TestSupport
import Testing

@Suite struct StudyFileTests {
    static let example = """
        title: How steep?
        question: What does a steeper slope buy?
        parameters:
          nodes: 5
          sizes: [1, 2]
        sweeps:
          slope: [5ms, 20ms]
          load: [0.5, 0.9]
        policies:
          - proportional: proportional(slope=$slope)
          - none
        seeds: {first: 7, count: 3}
        measures: [jain, wait_p99]
        plots:
          - {plot: lines, x: slope, y: jain, at: {load: 0.9}}
          - {plot: lines, x: slope / mean, y: wait_p99, series: load, y-scale: log}
          - {plot: distribution, of: slowdown, series: slope, at: {policy: proportional}}
          - {plot: timeline, from: 5, at: {slope: 5ms, load: 0.9, policy: none}}

        """

    private func read(_ text: String) throws -> StudyPlan {
        let file = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-\(UUID().uuidString).yaml")
        try Data(text.utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        do { return try StudyFile(path: file.path).plan() } catch var error as StudyFileError {
            error.file = "study.yaml"
            throw error
        }
    }

    @Test func `a file becomes a plan`() throws {
        let plan = try read(StudyFileTests.example)
        #expect(plan.runCount == 24)
        #expect(plan.measures == [.jain, .waitP99])
        let trials = try plan.trials()
        #expect(trials.count == 24)
        #expect(Set(trials.map(\.study.seed)) == [7, 8, 9])
        // The policy `none` ignores `slope`, so its trials for the two slopes share one run.
        #expect(Set(trials.map { $0.key(behaviour: 1) }).count == 18)
        #expect(trials.allSatisfy { $0.study.nodeCount == 5 && $0.study.sizes == [1, 2] })
        #expect(
            Set(trials.map(\.study.policy.text)) == [
                "proportional(slope=5ms)", "proportional(slope=20ms)", "none",
            ])
        // A parameter that is neither an axis nor a colour gets one plot per value.
        #expect(plan.figures.map { $0.facets(of: plan).count } == [1, 2, 2, 1])
        #expect(plan.figures[1].isLogarithmicY && !plan.figures[1].isLogarithmicX)
    }

    @Test func `keys tell behaviours, parameters and seeds apart`() throws {
        let trials = try read(StudyFileTests.example).trials()
        #expect(trials[0].key(behaviour: 1) != trials[0].key(behaviour: 2))
        var same = trials[0]
        same.cell = 99
        #expect(same.key(behaviour: 1) == trials[0].key(behaviour: 1))
    }

    @Test(.slow)
    func `a probe uses its run's scheduler, on more than nine nodes`()
        throws
    {
        var trial = try #require(try read(StudyFileTests.example).trials().first)
        #expect(trial.probe.nodeCount > 9)
        #expect(trial.probe.policy.text == "proportional(slope=5ms)")
        let name = trial.probeName
        trial.study.load = 0.3
        trial.study.seed += 1
        #expect(trial.probeName == name)
        // Each of these settings runs different simulator code, so it must change `probeDigest`.
        var digests = [trial.probeDigest]
        for (parameter, value) in [
            ("fidelity", "stealing"), ("arrivals", "bursts(size=5)"), ("service", "uniform"),
            ("policy", "lateBinding"),
        ] {
            try trial.study.set(parameter, to: value)
            digests.append(trial.probeDigest)
        }
        #expect(Set(digests).count == digests.count)
        #expect(digests.last == trial.probeDigest)
    }

    @Test func `one value can take the place of all that are swept`() throws {
        var plan = try read(StudyFileTests.example)
        try plan.replace("load", by: "0.3")
        try plan.replace("tasks", by: "40")
        #expect(plan.runCount == 12)
        #expect(try plan.trials().allSatisfy { $0.study.load == 0.3 && $0.study.taskCount == 40 })
        #expect(plan.figures[0].facets(of: plan).count == 1)
        #expect(throws: StudyError.self) { try plan.replace("slope", by: "steep") }
        #expect(throws: StudyError.self) { try plan.replace("seed", by: "1") }
        #expect(throws: StudyError.self) { try plan.replace("lod", by: "1") }
    }

    @Test func `recorded tasks can take the place of those that are drawn`() throws {
        var plan = try read(StudyFileTests.example)
        let tasks = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-\(UUID().uuidString).csv")
        try Data("0,1,1048576,2,a\n1,1,1048576,2,a\n".utf8).write(to: tasks)
        defer { try? FileManager.default.removeItem(at: tasks) }
        try plan.replace("trace", by: tasks.path)
        try StudyFile(path: "study.yaml").complete(&plan)
        #expect(try plan.trials().allSatisfy { $0.study.taskCount == 2 && $0.trace != 0 })
    }

    struct Refused: Sendable, CustomTestStringConvertible {
        /// The text in the sample study file that the test replaces with `into`.
        var line: String
        var into: String
        var reason: String
        var testDescription: String { into }

        init(_ line: String, _ into: String, _ reason: String) {
            self.line = line
            self.into = into
            self.reason = reason
        }
    }

    @Test(arguments: [
        Refused("title: How steep?", "titel: x", "study.yaml:1: titel: unknown key"),
        Refused("title: How steep?", "title:", "study.yaml:1: title: has no value"),
        Refused("title: How steep?", "title: [a]", "study.yaml:1: title: must be a single"),
        Refused("title: How steep?", "title: a\ntitle: b", "title: duplicate key"),
        Refused("title: How steep?", "title: {", "invalid YAML"),
        Refused("  nodes: 5", "  nodes: five", "study.yaml:4: parameters.nodes: parameter nodes"),
        Refused("  nodes: 5", "  nodes: 0", "study.yaml:4: parameters.nodes"),
        Refused("  nodes: 5", "  seed: 5", "use 'policies' or 'seeds'"),
        Refused("  nodes: 5", "  knots: 5", "study.yaml:4: parameters.knots: no such parameter"),
        Refused("  nodes: 5", "  load: 0.5", "load is also set in 'parameters'"),
        Refused("  slope: [5ms, 20ms]", "  slope: 5ms", "study.yaml:7: sweeps.slope: must be a"),
        Refused("  slope: [5ms, 20ms]", "  slope: []", "must have 1 to 64 entries"),
        Refused("  slope: [5ms, 20ms]", "  slope: [5ms, 5ms]", "has a duplicate value"),
        Refused("  slope: [5ms, 20ms]", "  slope: [5ms, x]", "slope of proportional: 'x'"),
        Refused(
            "  slope: [5ms, 20ms]", "  slop: [5ms]", "slop is not a parameter, and no value uses"),
        Refused("  load: [0.5, 0.9]", "  load: [0.5, 9]", "study.yaml:8: sweeps.load[2]:"),
        Refused("  - none", "  - proportional", "'proportional' is listed twice"),
        Refused("  - none", "  - nobody", "'nobody' is neither a policy"),
        Refused("seeds: {first: 7, count: 3}", "seeds: 0", "study.yaml:12: seeds: '0' must be"),
        Refused("seeds: {first: 7, count: 3}", "seeds: 1001", "from 1 to 1000"),
        Refused("seeds: {first: 7, count: 3}", "seeds: {last: 3}", "seeds.last: unknown key"),
        Refused(
            "measures: [jain, wait_p99]", "measures: [jane]", "unknown value 'jane'; use one of"),
        Refused("x: slope, y: jain", "x: slope", "study.yaml:15: plots[1]: needs x and y"),
        Refused("x: slope, y: jain", "x: nodes, y: jain", "plots[1].x: 'nodes' is not swept"),
        Refused("x: slope, y: jain", "z: slope, y: jain", "plots[1].z: unknown key"),
        Refused("x: slope, y: jain", "x: slope, y: joy", "plots[1].y: unknown value 'joy'"),
        Refused("{load: 0.9}}", "{load: 0.8}}", "plots[1].at.load: unknown value '0.8'"),
        Refused("{load: 0.9}}", "{node: 1}}", "plots[1].at.node: unknown key"),
        Refused("plot: timeline", "plot: gantt", "plots[4].plot: unknown value 'gantt'"),
        Refused("of: slowdown", "of: hope", "plots[3].of: unknown value 'hope'"),
        Refused("from: 5", "from: 5, to: 5", "'to' must be later than 'from'"),
        Refused("y-scale: log", "y-scale: root", "unknown value 'root'; use one of linear, log"),
    ])
    func `an invalid file is refused with its line and the allowed values`(row: Refused) throws {
        let parts = StudyFileTests.example.components(separatedBy: row.line)
        try #require(parts.count == 2)
        let error = #expect(throws: StudyFileError.self) {
            try read(parts.joined(separator: row.into))
        }
        let text = error?.description ?? ""
        #expect(text.contains(row.reason), "\(text)")
        #expect(text.hasPrefix("study.yaml:"), "\(text)")
    }

    @Test func `a study has 20,000 runs and not one more`() throws {
        let many = { (count: Int) in
            "title: a\nquestion: b\npolicies: [none]\nseeds: 1000\nsweeps:\n  load: ["
                + (1...count).map { "0.\($0 + 100)" }.joined(separator: ", ") + "]\n"
        }
        #expect(try read(many(20)).runCount == StudyPlan.runsMax)
        let error = #expect(throws: StudyFileError.self) { try read(many(21)) }
        #expect(error?.description.contains("needs more than 20000 runs") == true)
    }

    @Test func `a file has a megabyte and not one byte more`() throws {
        let text = "title: a\nquestion: b\npolicies: [none]\n#"
        let rest = StudyFile.sizeBytesMax - text.utf8.count
        _ = try read(text + String(repeating: " ", count: rest))
        let error = #expect(throws: StudyFileError.self) {
            try read(text + String(repeating: " ", count: rest + 1))
        }
        #expect(error?.description.contains("are allowed") == true)
    }
}
