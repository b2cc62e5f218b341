import Foundation
import SimulationHarness

/// What many seeds came to.
struct Tally: Encodable {
    /// A seed that broke a promise.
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
    /// Runs in which a minority stayed away while the rest had to go on.
    var minorities = 0
    /// Daemons that stopped since another one had their key.
    var clonesStopped = 0
    /// How many runs had each kind of fault, and how often it happened; kinds that hold all the time
    /// happen once in a run.
    var faults: [String: Count] = [:]
    /// How often each thing happened with files.
    var files: [String: Int] = [:]
    /// How often each thing happened with arrays and dependencies.
    var arrays: [String: Int] = [:]
    /// How often each thing happened with kept room and preemption.
    var sharing: [String: Int] = [:]
    /// How often each thing happened to tasks on several nodes.
    var ranks: [String: Int] = [:]
    /// How often each thing happened to tasks that pause.
    var pauses: [String: Int] = [:]
    /// How often each thing happened with clocks, start times and schedules.
    var time: [String: Int] = [:]
    var virtualSeconds = 0.0
    var wallSeconds = 0.0
    /// Time on processors, of all cores together.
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
        for (activity, count) in report.counts.time { time[activity.rawValue, default: 0] += count }
        if let violation = report.violation {
            failures.append(
                Failure(seed: report.seed, message: violation.description, replay: replay))
        }
    }

    /// In words, in a few lines.
    var text: String {
        "\(seeds) seeds, \(events) events, \(failures.count) violations; "
            + "\(Summary.tenths(virtualSeconds)) virtual seconds in "
            + "\(Summary.tenths(wallSeconds)) s, \(Int(speed)) times real time, "
            + "\(Int(speedPerCore)) per core\nfiles: "
            + FileActivity.allCases.map { "\(files[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ") + "\narrays: "
            + ArrayActivity.allCases.map { "\(arrays[$0.rawValue] ?? 0) \($0.rawValue)" }
            .joined(separator: ", ") + sharingText + timeText + pauseText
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

    /// The tally with what follows from it.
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
