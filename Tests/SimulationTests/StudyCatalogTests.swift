import Foundation
import SimulationHarness
import TestSupport
import Testing

@testable import Simulate

/// The study files of this repository.
enum StudyCatalog {
    static let files: [URL] = {
        let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .deletingLastPathComponent().deletingLastPathComponent()
            .appendingPathComponent("Simulations/Studies")
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
        return names.filter { $0.hasSuffix(".yaml") }.sorted().map(folder.appendingPathComponent)
    }()
}

/// Every study file in the repository can be run and plotted.
@Suite struct StudyCatalogTests {
    @Test(.slow, arguments: StudyCatalog.files.map(\.lastPathComponent))
    func `a committed study can be run, here at small scale`(name: String) throws {
        let file = try #require(StudyCatalog.files.first { $0.lastPathComponent == name })
        var plan = try StudyFile(path: file.path).plan()
        // The widest tasks in ranks.yaml need 16 nodes.
        let nodes = name == "ranks.yaml" ? "16" : "6"
        for (parameter, value) in [("nodes", nodes), ("tasks", "30"), ("tasks_per_node", "0")] {
            try plan.replace(parameter, by: value)
        }
        plan.seedCount = 1
        // Run only the first and the last combination of parameters, each with all policies.
        let trials = try plan.trials()
        let policies = plan.policies.count
        let chosen =
            trials.count > 2 * policies
            ? trials.prefix(policies) + trials.suffix(policies) : trials[...]
        let records = try chosen.map { trial in
            let record = try trial.run(behaviour: 0, withSpans: true).get()
            #expect(!record.measures.isEmpty)
            return (cell: trial.cell, record: record)
        }
        let report = StudyReport(StudyOutcome(plan: plan, behaviour: 0, records: records))
        #expect(report.csv.split(separator: "\n").count == records.count + 1)
        #expect(!report.figures.isEmpty)
        for figure in report.figures {
            #expect(!figure.plan.caption.isEmpty && !figure.drawings.isEmpty)
        }
        // Remove the word "Dominant" before searching for "nan", which it contains.
        let html = report.html.replacingOccurrences(of: "ominant", with: "")
        #expect(!html.contains("nan") && !html.contains("inf\""))
    }

    @Test func `there are studies`() {
        #expect(StudyCatalog.files.count >= 2)
    }
}
