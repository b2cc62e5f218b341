extension StudyFigure.Kind {
    /// The figure's default title.
    var title: String {
        switch self {
        case .lines(let x, let y):
            "\(y.title) against \(x.name)" + (x.divisor.map { " over \($0)" } ?? "")
        case .dots(_, let measure): measure.title
        case .distribution(let kind): "Distribution of the \(kind.rawValue)"
        case .imbalance: "Imbalance over time"
        case .nodes: "Busy time per node"
        case .timeline: "Timeline of one run"
        }
    }

    /// The figure's default caption.
    var caption: String {
        switch self {
        case .lines(_, let measure), .dots(_, let measure):
            "\(measure.title): \(measure.meaning). Bands and bars are 95 % confidence intervals "
                + "over seeds."
        case .distribution(.wait):
            "Cumulative distribution of the time from submission to the start of the program. "
                + "Further up and left is better."
        case .distribution(.slowdown):
            "Cumulative distribution of the time from submission to end, divided by the task's run "
                + "time. Further up and left is better."
        case .distribution(.response):
            "Time from a job's submission to the end of its last task. Further up and left is "
                + "better."
        case .imbalance:
            "Standard deviation of node utilisation. Lower is better."
        case .nodes:
            "Utilisation of each node, in ascending order. A flat line is fair."
        case .timeline:
            "Which task ran where and when, in the run with the first seed, on the first nodes. "
                + "Colours only separate adjacent tasks."
        }
    }
}
