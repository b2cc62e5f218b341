import Foundation
import SimulationHarness

/// The totals over many seeds.
struct Tally: Encodable {
    /// A seed that violated an invariant.
    struct Failure: Encodable {
        var seed: UInt64
        var message: String
        var replay: String
    }

    var firstSeed: UInt64
    var seeds = 0
    var failures: [Failure] = []
    var events = 0
    var starts = 0
    var lapses = 0
    /// Committed entries of the lock that were compared with those of other voters.
    var entriesCompared = 0
    /// Runs in which a minority stayed down while the rest had to make progress.
    var minorities = 0
    /// Daemons that stopped because another daemon ran with the same node key.
    var clonesStopped = 0
    /// How many runs had each kind of fault, and how often it occurred; a continuous fault counts
    /// once per run.
    var faults: [String: Count] = [:]
    /// Counts of file events, by kind.
    var files: [String: Int] = [:]
    /// Counts of array and dependency events, by kind.
    var arrays: [String: Int] = [:]
    /// Counts of kept-room and preemption events, by kind.
    var sharing: [String: Int] = [:]
    /// Counts of multi-node task events, by kind.
    var ranks: [String: Int] = [:]
    /// Counts of pause events, by kind.
    var pauses: [String: Int] = [:]
    /// Counts of update and message events, by kind.
    var updates: [String: Int] = [:]
    /// Counts of clock, start time and schedule events, by kind.
    var time: [String: Int] = [:]
    var virtualSeconds = 0.0
    var wallSeconds = 0.0
    /// CPU time, summed over all cores.
    var coreSeconds = 0.0

    struct Count: Encodable {
        var runs = 0
        var incidents = 0
    }

    /// How much faster than real time one core simulates.
    var speedPerCore: Double { coreSeconds > 0 ? virtualSeconds / coreSeconds : 0 }
    /// How much faster than real time all cores together simulate.
    var speed: Double { wallSeconds > 0 ? virtualSeconds / wallSeconds : 0 }

    init(firstSeed: UInt64) {
        self.firstSeed = firstSeed
    }

    mutating func add(_ report: RunReport, replay: String) {
        seeds += 1
        events += report.counts.events
        starts += report.counts.starts
        lapses += report.counts.lapses
        entriesCompared += report.counts.entries
        minorities += report.counts.minorities
        clonesStopped += report.counts.clonesStopped
        virtualSeconds += report.seconds
        for kind in report.faults.kinds {
            faults[kind.rawValue, default: Count()].runs += 1
            faults[kind.rawValue, default: Count()].incidents +=
                report.counts.incidents[kind] ?? (kind.isSteady ? 1 : 0)
        }
        for (activity, count) in report.counts.files {
            files[activity.rawValue, default: 0] += count
        }
        for (activity, count) in report.counts.arrays {
            arrays[activity.rawValue, default: 0] += count
        }
        for (activity, count) in report.counts.sharing {
            sharing[activity.rawValue, default: 0] += count
        }
        for (activity, count) in report.counts.ranks {
            ranks[activity.rawValue, default: 0] += count
        }
        for (activity, count) in report.counts.pauses {
            pauses[activity.rawValue, default: 0] += count
        }
        for (activity, count) in report.counts.updates {
            updates[activity.rawValue, default: 0] += count
        }
        for (activity, count) in report.counts.time { time[activity.rawValue, default: 0] += count }
        if let violation = report.violation {
            failures.append(
                Failure(seed: report.seed, message: violation.description, replay: replay))
        }
    }

    /// A summary of a few lines.
    var text: String {
        let totals =
            "\(seeds) seeds, \(events) events, \(failures.count) violations; "
            + "\(Summary.tenths(virtualSeconds)) virtual seconds in "
            + "\(Summary.tenths(wallSeconds)) s, \(Int(speed)) times real time, "
            + "\(Int(speedPerCore)) per core"
        let fileText = FileActivity.allCases.map { "\(files[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ")
        let arrayText = ArrayActivity.allCases.map { "\(arrays[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ")
        return "\(totals)\nfiles: \(fileText)\narrays: \(arrayText)"
            + [sharingText, timeText, pauseText, updateText].joined()
    }

    private var updateText: String {
        "\nupdates: "
            + UpdateActivity.allCases.map { "\(updates[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ")
    }

    private var pauseText: String {
        "\npauses: "
            + PauseActivity.allCases.map { "\(pauses[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ")
    }

    private var sharingText: String {
        "\nsharing: "
            + SharingActivity.allCases.map { "\(sharing[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ") + "\nranks: "
            + RankActivity.allCases.map { "\(ranks[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ")
    }

    private var timeText: String {
        "\ntime: "
            + TimeActivity.allCases.map { "\(time[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ")
    }

    var json: String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(Whole(tally: self)) else { return "{}" }
        return String(decoding: data, as: UTF8.self)
    }

    /// The tally with its derived speeds, for JSON.
    private struct Whole: Encodable {
        var tally: Tally

        private enum Key: String, CodingKey {
            case speed
            case speedPerCore
        }

        func encode(to encoder: any Encoder) throws {
            try tally.encode(to: encoder)
            var container = encoder.container(keyedBy: Key.self)
            try container.encode(tally.speed, forKey: .speed)
            try container.encode(tally.speedPerCore, forKey: .speedPerCore)
        }
    }
}
