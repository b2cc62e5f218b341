extension Measure {
    /// The measure's display name, such as `Wait, p99`.
    package var title: String {
        switch self {
        case .jain: return "Jain's index"
        case .gini: return "Gini's coefficient"
        case .busyRatio: return "Busiest over idlest node"
        case .userJain: return "Jain's index over users"
        case .userSlowdownRatio: return "Slowdown, worst over best user"
        case .lightWaitP95: return "Light user's wait, p95"
        case .largeWaitMean: return "Large tasks' wait, mean"
        case .largeWaitP95: return "Large tasks' wait, p95"
        case .smallWaitP95: return "Other tasks' wait, p95"
        case .multiNodeWaitMean: return "Multi-node wait, mean"
        case .multiNodeWaitP95: return "Multi-node wait, p95"
        case .gatheringIdle: return "Core time held while gathering"
        case .gatheringsAbandoned: return "Abandoned gatherings per task"
        default: break
        }
        var words = name.split(separator: "_").map(String.init)
        words[0] = words[0].prefix(1).uppercased() + words[0].dropFirst()
        let last = words[words.count - 1]
        guard words.count > 1,
            ["mean", "max"].contains(last) || last.hasPrefix("p") && last != "per"
        else { return words.joined(separator: " ") }
        return words.dropLast().joined(separator: " ") + ", " + last
    }

    /// The range of possible values, to which confidence intervals are clamped.
    var bounds: ClosedRange<Double> {
        unit == "share" ? 0...1 : 0 ... .greatestFiniteMagnitude
    }

    /// Formats an estimate and its margin, with only the digits that the margin justifies.
    func text(_ estimate: Estimate) -> (mean: String, margin: String, unit: String) {
        let isShort = unit == "s" && estimate.mean < 1
        let factor = isShort ? 1_000.0 : 1
        let suffix = unit == "s" ? (isShort ? " ms" : " s") : ""
        let mean = estimate.mean * factor
        let half = estimate.halfWidth * factor
        guard half.isFinite, half > 0 else { return (Format.significant(mean), "", suffix) }
        let digits = Format.digits(of: half)
        return (Format.fixed(mean, digits), "± \(Format.fixed(half, digits))", suffix)
    }

    /// Formats an estimate as plain text: mean, margin and unit.
    func plain(_ estimate: Estimate) -> String {
        let text = text(estimate)
        return text.mean + (text.margin.isEmpty ? "" : " ") + text.margin + text.unit
    }
}
