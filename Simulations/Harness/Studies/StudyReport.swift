/// A study's results as files: CSV and JSON data, an HTML page, and SVG plots.
package struct StudyReport: Sendable {
    /// The study's results.
    package let outcome: StudyOutcome
    /// The drawings, in the order of the plan's figures.
    package let figures: [Figure]
    /// Notes on what was replayed of each trace, and what was left out or changed.
    let notes: [String]

    /// A figure of the plan, drawn.
    package struct Figure: Sendable {
        /// The figure's definition.
        package var plan: StudyFigure
        /// The drawings with their headings: one for each combination of the swept parameters that
        /// a drawing does not plot.
        package var drawings: [(facet: String, drawing: Drawing)]
    }

    /// Draws what the plan asks for.
    package init(_ outcome: StudyOutcome) {
        self.outcome = outcome
        notes = outcome.plan.traceNotes
        figures = outcome.plan.figures.map { figure in
            Figure(
                plan: figure,
                drawings: figure.facets(of: outcome.plan).map { facet in
                    let varied = facet.filter { setting in
                        figure.values(
                            of: StudyPlan.Sweep(
                                name: setting.name, values: outcome.plan.values(of: setting.name))
                        ).count > 1
                    }
                    return (
                        StudyReport.words(varied),
                        outcome.drawing(of: figure, facet: facet)
                    )
                })
        }
    }

    /// The plots as standalone files: names without an extension, and contents.
    package var plots: [(name: String, content: String)] {
        figures.enumerated().flatMap { number, figure in
            figure.drawings.enumerated().map { part, drawing in
                let letter = figure.drawings.count > 1 ? "-\(part + 1)" : ""
                return (
                    "\(number + 1)\(letter)-\(StudyReport.slug(figure.plan.title))",
                    drawing.drawing.file
                )
            }
        }
    }

    /// A header, then one line per run with the swept values, the seed and all measures.
    package var csv: String {
        let names = outcome.plan.dimensions.map(\.name) + ["seed"]
        var lines = [(names + Measure.allCases.map(\.name)).joined(separator: ",")]
        for cell in outcome.cells {
            for record in cell.records {
                let settings = cell.settings.map { StudyReport.quoted($0.value) }
                let values = Measure.allCases.map { measure in
                    record.measures[measure.name].map { "\($0)" } ?? ""
                }
                lines.append(
                    (settings + ["\(record.seed)"] + values).joined(separator: ","))
            }
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// Every estimate of the study, for JSON output.
    package var summary: Summary {
        Summary(
            title: outcome.plan.title, question: outcome.plan.question,
            behaviour: StudyTrial.hexadecimal(outcome.behaviour),
            parameters: StudyReport.dictionary(outcome.plan.parameters),
            notes: notes.isEmpty ? nil : notes, baseline: outcome.plan.baseline,
            confidence: StudyOutcome.confidence,
            cells: outcome.cells.map { cell in
                var estimates: [String: Summary.Interval] = [:]
                var ratios: [String: Summary.Interval] = [:]
                for measure in Measure.allCases {
                    let estimate = outcome.estimate(of: measure, in: cell)
                    estimates[measure.name] = estimate.map(Summary.Interval.init)
                    let ratio = outcome.ratio(of: measure, in: cell)
                    ratios[measure.name] = ratio.map(Summary.Interval.init)
                }
                return Summary.Cell(
                    settings: StudyReport.dictionary(cell.settings),
                    seeds: cell.records.map(\.seed), measures: estimates,
                    ratios: outcome.plan.baseline == nil ? nil : ratios)
            })
    }

    /// The contents of `results.json`.
    package struct Summary: Codable, Sendable {
        /// A mean with its confidence interval, which needs at least two seeds.
        package struct Interval: Codable, Sendable {
            /// The mean over seeds.
            package var mean: Double
            /// The lower bound of the confidence interval.
            package var low: Double?
            /// The upper bound of the confidence interval.
            package var high: Double?
            /// The number of seeds behind the estimate.
            package var samples: Int

            fileprivate init(_ estimate: Estimate) {
                mean = estimate.mean
                samples = estimate.count
                guard estimate.halfWidth.isFinite else { return }
                low = estimate.mean - estimate.halfWidth
                high = estimate.mean + estimate.halfWidth
            }
        }

        /// One combination of swept values.
        package struct Cell: Codable, Sendable {
            /// The swept values of this cell.
            package var settings: [String: String]
            /// The seeds that were run.
            package var seeds: [UInt64]
            /// The estimates, by measure name.
            package var measures: [String: Interval]
            /// For each measure name, the estimated ratio to the baseline policy's value in runs
            /// with the same seed.
            package var ratios: [String: Interval]?
        }

        /// The study's title.
        package var title: String
        /// The study's question.
        package var question: String
        /// A digest of the simulator's behaviour.
        package var behaviour: String
        /// The settings that overrode the defaults in all runs.
        package var parameters: [String: String]
        /// What was replayed of each trace, and what was left out or changed.
        package var notes: [String]?
        /// The policy that the other policies are compared with.
        package var baseline: String?
        /// The confidence level of the intervals.
        package var confidence: Double
        /// The results for each combination of swept values.
        package var cells: [Cell]
    }

    // MARK: Text

    private static func dictionary(_ settings: [StudyPlan.Setting]) -> [String: String] {
        Dictionary(settings.map { ($0.name, $0.value) }) { $1 }
    }

    /// Settings as comma-separated display text.
    static func words(_ settings: [StudyPlan.Setting]) -> String {
        settings.map(\.words).joined(separator: ", ")
    }

    private static func quoted(_ field: String) -> String {
        guard field.contains(where: { $0 == "," || $0 == "\"" || $0.isNewline }) else {
            return field
        }
        return "\""
            + field.split(separator: "\"", omittingEmptySubsequences: false)
            .joined(separator: "\"\"") + "\""
    }

    /// Converts a title for use in a file name.
    private static func slug(_ title: String) -> String {
        let words = title.lowercased().split { !($0.isASCII && ($0.isLetter || $0.isNumber)) }
        return words.joined(separator: "-")
    }
}
