/// The results of a study: all its runs, and estimates over them.
package struct StudyOutcome: Sendable {
    /// One combination of swept values, over all seeds.
    package struct Cell: Sendable {
        /// The swept values of this cell.
        package var settings: [StudyPlan.Setting]
        /// The runs with this combination of values, ordered by seed.
        package var records: [StudyRecord]

        /// The cell's value of a swept parameter.
        package func value(of name: String) -> String? {
            settings.first { $0.name == name }?.value
        }
    }

    /// The study's plan.
    package var plan: StudyPlan
    /// A digest of the simulator's behaviour (`StudyTrial.behaviour`).
    package var behaviour: UInt64
    /// The runs for each combination of swept values, in the plan's order.
    package var cells: [Cell]
    /// The half-width of a confidence interval in standard deviations, by sample count.
    private var factors: [Int: Double] = [:]

    /// The confidence level of all intervals.
    package static let confidence = 0.95

    /// Groups records into cells.
    ///
    /// - Parameters:
    ///   - plan: The study's plan.
    ///   - behaviour: A digest of the simulator's behaviour.
    ///   - records: The records with their cell indices, in any order.
    package init(
        plan: StudyPlan, behaviour: UInt64, records: [(cell: Int, record: StudyRecord)]
    ) {
        self.plan = plan
        self.behaviour = behaviour
        cells = plan.cells.map { Cell(settings: $0, records: []) }
        for (cell, record) in records.sorted(by: { $0.record.seed < $1.record.seed }) {
            cells[cell].records.append(record)
        }
        for count in Set(cells.map(\.records.count)) where count > 1 {
            factors[count] =
                StudentT.quantile(confidence: StudyOutcome.confidence, degrees: count - 1)
                / Double(count).squareRoot()
        }
    }

    /// The mean of a measure over a cell's runs, with its confidence interval; `nil` if no run has
    /// that measure.
    ///
    /// With only one run, the interval is infinite.
    package func estimate(of measure: Measure, in cell: Cell) -> Estimate? {
        estimate(cell.records.compactMap { $0.measures[measure.name] })
    }

    /// The mean ratio of a measure to the baseline policy's value with the same settings and seed;
    /// `nil` without a baseline.
    ///
    /// Results vary more between seeds than between policies. Comparing runs with the same seed
    /// cancels that noise (common random numbers).
    package func ratio(of measure: Measure, in cell: Cell) -> Estimate? {
        guard let baseline = plan.baseline else { return nil }
        let settings =
            cell.settings.dropLast() + [
                StudyPlan.Setting(name: StudyPlan.policyName, value: baseline)
            ]
        let others = cells.first { $0.settings == Array(settings) }?.records ?? []
        let ratios = cell.records.compactMap { record -> Double? in
            guard let value = record.measures[measure.name],
                let other = others.first(where: { $0.seed == record.seed })?
                    .measures[measure.name], other > 0
            else { return nil }
            return value / other
        }
        return estimate(ratios)
    }

    private func estimate(_ samples: [Double]) -> Estimate? {
        guard !samples.isEmpty else { return nil }
        guard samples.count > 1 else {
            return Estimate(mean: samples[0], halfWidth: .infinity, count: 1)
        }
        let count = Double(samples.count)
        let deviation = Statistics.deviation(samples) * (count / (count - 1)).squareRoot()
        let factor =
            factors[samples.count]
            ?? StudentT.quantile(confidence: StudyOutcome.confidence, degrees: samples.count - 1)
            / count.squareRoot()
        return Estimate(
            mean: Statistics.mean(samples), halfWidth: deviation * factor, count: samples.count)
    }

    /// The cells that match `settings` and the figure's `only` filter.
    func cells(_ settings: [StudyPlan.Setting], in figure: StudyFigure) -> [Cell] {
        cells.filter { cell in
            settings.allSatisfy { cell.value(of: $0.name) == $0.value }
                && figure.only.allSatisfy { sweep in
                    cell.value(of: sweep.name).map(sweep.values.contains) ?? true
                }
        }
    }

    /// The mean of curves over time, at evenly spaced times within their common range.
    ///
    /// Runs of different lengths are sampled at different times, so values are interpolated.
    ///
    /// - Parameter curves: Each with its points in order of time.
    /// - Returns: As many points as the longest curve has; none when the curves have no time in
    ///   common.
    package static func mean(
        _ curves: [[(time: Double, value: Double)]]
    ) -> [(time: Double, value: Double)] {
        let begin = curves.map { $0.first?.time ?? .infinity }.max() ?? .infinity
        let end = curves.map { $0.last?.time ?? 0 }.min() ?? 0
        guard begin < end else { return [] }
        let steps = Double(max(1, (curves.map(\.count).max() ?? 0) - 1))
        return (0...Int(steps)).map { step in
            let time = begin + (end - begin) * Double(step) / steps
            return (time, Statistics.mean(curves.map { value(of: $0, at: time) }))
        }
    }

    /// A curve's value at a time, linearly interpolated.
    private static func value(of curve: [(time: Double, value: Double)], at time: Double) -> Double
    {
        let next = curve.firstIndex { $0.time >= time } ?? curve.count - 1
        guard next > 0 else { return curve[next].value }
        let (from, to) = (curve[next - 1], curve[next])
        guard to.time > from.time else { return to.value }
        let share = min(1, (time - from.time) / (to.time - from.time))
        return from.value + (to.value - from.value) * share
    }

    /// The element-wise mean of rows, cut to the shortest row.
    static func mean(_ rows: [[Double]]) -> [Double] {
        let count = rows.map(\.count).min() ?? 0
        return (0..<count).map { place in Statistics.mean(rows.map { $0[place] }) }
    }
}
