import SimulationHarness

extension StudyCommand {
    /// The `--help` text on study files.
    static var manual: String {
        """
        Example: simulate study delay.yaml --set tasks=100 --seeds 1

        A study file looks like this (see Docs/Studies.md for the full format):

          title: How steep should the delay be?
          question: What does a steeper slope buy, and what does it cost?
          parameters: {nodes: 50, load: 0.8, tasks: 2000}   # shared by all runs
          sweeps: {slope: [5ms, 20ms, 80ms]}                # all combinations are run
          policies: ["proportional(slope=$slope)", central] # $name is a swept value
          seeds: 5                                          # or {first: 1, count: 5}
          measures: [jain, wait_p99, claims_wasted]         # table columns
          plots:
            - {plot: lines, x: slope, y: jain}

        Plot types: lines (x, y), dots (measure, rows), distribution (of), imbalance, nodes, \
        timeline (from, to). All accept title, caption and at (a filter on swept values).

        Each finished run is saved as a line in DIR/runs.jsonl. Repeat the command to resume \
        after an interruption; after a change, only new runs are computed. The output is \
        DIR/report.html, results.json, results.csv and plots/*.svg. The exit code is 1 if a run \
        violates an invariant.

        Parameters (unit; default):
        \(parameters)

        Measures:
        \(measures)
        """
    }

    private static var parameters: String {
        rows(
            FairnessStudy.parameters.filter { !["policy", "seed"].contains($0.name) }.map {
                ($0.name, "\($0.meaning) (\($0.unit); \($0.usual))")
            } + [("policies", "\(Contender.policyNames); \(Contender.referenceNames)")])
    }

    private static var measures: String {
        rows(Measure.allCases.map { ($0.name, $0.meaning) })
    }

    private static func rows(_ rows: [(name: String, meaning: String)]) -> String {
        let width = rows.map(\.name.count).max() ?? 0
        return rows.map { name, meaning in
            "  \(name)\(String(repeating: " ", count: width - name.count))  \(meaning)"
        }.joined(separator: "\n")
    }
}
