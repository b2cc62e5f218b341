/// The goal for one figure of the membership benchmark (`Docs/Internals/Membership.md`).
struct MembershipAim {
    /// The largest value that meets the goal.
    ///
    /// Durations and loads are judged by the median of all trials; counts are judged by the worst
    /// trial.
    let limit: Double
    let isCount: Bool

    /// Looks up the goal for the measurement `name`; `nil` if it has none.
    ///
    /// Goals for durations exist for 20 and 40 nodes, and sizes in between use the goals for 40.
    /// Larger clusters have goals only for counts.
    init?(_ name: String, nodes: Int) {
        let isSmall = nodes <= 20
        switch name {
        case "join_s": limit = isSmall ? 0.45 : 1
        case "kill_first_s": limit = isSmall ? 6 : 7
        case "kill_all_s": limit = isSmall ? 6.3 : 7.3
        case "leave_s": limit = 0.7
        case "restart_s", "frozen_8s_healed_s": limit = 0.5
        case "deaf_healed_s", "mute_healed_s": limit = 2
        case "split_merged_s": limit = 5
        case "idle_packets_per_s": limit = 2.4
        case "idle_cpu_percent": limit = 0.3
        case "idle_anon_mib": limit = 6
        case "idle_false", "kill_false", "leave_shown_failed", "restart_at_once_false",
            "frozen_3s_false", "frozen_5s_false", "slow_false", "loss_10_false",
            "loss_30_datagrams_false", "deaf_collateral", "mute_collateral", "cut_false",
            "silent_false", "overload_failed_after_10s", "split_false", "flood_false",
            "flood_overflows":
            limit = 0
        default: return nil
        }
        isCount = limit == 0
        guard isCount || nodes <= 40 else { return nil }
    }
}

/// The figures of all trials, by program.
struct MembershipReport {
    private var values: [String: [String: [Double]]] = [:]
    let nodes: Int

    /// The names of the figures for failure detection time, whose medians must not exceed Serf's.
    private static let detectionTimes: Set = [
        "kill_first_s", "kill_all_s", "silent_first_s", "silent_all_s", "split_noticed_s",
    ]

    init(nodes: Int) { self.nodes = nodes }

    mutating func add(_ figures: [String: Double], of program: String) {
        for (name, value) in figures {
            values[name, default: [:]][program, default: []].append(value)
        }
    }

    /// Each figure's median and worst value per program, and whether Magpie meets its goal.
    var figures: [String: Any] {
        var report: [String: Any] = [:]
        for (name, programs) in values {
            var row: [String: Any] = [:]
            for (program, values) in programs {
                row[program] = [
                    "median": hundredth(Sample(values).quantile(0.5)),
                    "worst": hundredth(values.max() ?? 0), "trials": values.count,
                ]
            }
            if let aim = MembershipAim(name, nodes: nodes) {
                row["aim_at_most"] = aim.limit
                if let own = programs["magpie"] {
                    let judged = aim.isCount ? own.max() ?? 0 : Sample(own).quantile(0.5)
                    row["met"] = judged <= aim.limit
                }
            }
            if MembershipReport.detectionTimes.contains(name), let own = programs["magpie"],
                let serf = programs["serf"]
            {
                row["no_slower_than_serf"] = Sample(own).quantile(0.5) <= Sample(serf).quantile(0.5)
            }
            report[name] = row
        }
        return report
    }

    private func hundredth(_ value: Double) -> Double { (value * 100).rounded() / 100 }
}
