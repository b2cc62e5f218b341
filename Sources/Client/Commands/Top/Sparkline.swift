import ControlAPI

/// A one-line bar chart of one of the queue's task counts over time, oldest first.
struct Sparkline {
    private static let bars = Array("▁▂▃▄▅▆▇█")

    /// The chart's bars; the lowest bar means zero, and a blank means no sample.
    let text: String
    let peak: Int
    /// The time that the line covers.
    let span: Duration

    /// Draws at most `width` bars, each showing the highest sample in its time interval.
    init(_ history: QueueHistoryView, _ count: (QueueSampleView) -> Int, width: Int) {
        let times = history.samples.map { Double($0.timeMilliseconds) / 1_000 }
        let (start, end) = (times.min() ?? 0, times.max() ?? 0)
        let interval = Double(max(history.intervalSeconds, 1))
        let slots = ((end - start) / interval).rounded() + 1
        let columns = min(slots, Double(max(width, 1)))
        var peaks = [Int?](repeating: nil, count: Int(columns))
        for (time, sample) in zip(times, history.samples) {
            let slot = ((time - start) / interval).rounded()
            let column = min(Int(slot * columns / slots), peaks.count - 1)
            peaks[column] = max(peaks[column] ?? 0, count(sample))
        }
        let highest = peaks.compactMap { $0 }.max() ?? 0
        text = String(
            peaks.map { value in
                guard let value else { return " " }
                let height = Double(value) / Double(max(highest, 1)) * Double(Self.bars.count - 1)
                return Self.bars[Int(height.rounded(.up))]
            })
        peak = highest
        span = .seconds(end - start + interval)
    }
}
