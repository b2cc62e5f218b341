import Cluster
import ControlAPI
import FileTrees
import Model

// Replies that only the dashboard's page reads, so the client has no decoder for them.

/// The reply to `GET /v1/timeline`; times are milliseconds since 1970.
struct TimelineView: Encodable {
    struct Attempt: Encodable {
        let task: String
        let name: String
        let submitter: String?
        /// The chunk's number, if this is a chunk.
        let chunk: Int?
        let member: UInt32?
        let members: Int?
        let rank: Int?
        let node: String
        let nodeID: String
        let attempt: Int
        let state: String
        let start: Int64
        let end: Int64?
        let isEndEstimated: Bool?
        let preempted: Bool?
        let unstarted: Bool?

        enum CodingKeys: String, CodingKey {
            case task, name, submitter, chunk, member, members, rank, node, attempt, state,
                preempted, unstarted
            case nodeID = "node_id"
            case start = "start_ms"
            case end = "end_ms"
            case isEndEstimated = "end_estimated"
        }
    }

    let now: Int64
    let since: Int64
    let until: Int64
    let attempts: [Attempt]
    let omitted: Int
    let completeSince: Int64?
    let incomplete: Bool

    enum CodingKeys: String, CodingKey {
        case attempts, omitted, incomplete
        case now = "now_ms"
        case since = "since_ms"
        case until = "until_ms"
        case completeSince = "complete_since_ms"
    }

    init(_ timeline: Timeline, of period: ClosedRange<WallTime>, now: WallTime, for caller: Caller)
    {
        self.now = now.milliseconds
        (since, until) = (period.lowerBound.milliseconds, period.upperBound.milliseconds)
        attempts = timeline.attempts.map {
            Attempt($0, nodeName: timeline.names[$0.node], for: caller)
        }
        (omitted, incomplete) = (timeline.omittedCount, timeline.isIncomplete)
        completeSince = timeline.completeSince?.milliseconds
    }
}

extension [String] {
    /// How many Unicode scalars of the command are shown for a task without a name.
    private static let commandLengthMax = 80

    /// The start of a command, as one line.
    var commandStart: String {
        let command = lazy.map(\.unicodeScalars).joined(separator: [" "])
        return String(String.UnicodeScalarView(command.prefix(Self.commandLengthMax)))
    }
}

extension TimelineView.Attempt {
    init(_ attempt: Timeline.Attempt, nodeName: String?, for caller: Caller) {
        let spec = attempt.spec
        let indices = attempt.chunk.flatMap { spec.array?.indices(ofChunks: $0...$0) }
        self.init(
            task: "\(attempt.task)",
            name: caller.title(of: spec),
            submitter: spec.submitter, chunk: attempt.chunk, member: indices?.first,
            members: indices?.count, rank: attempt.rank, node: nodeName ?? "\(attempt.node)",
            nodeID: "\(attempt.node)",
            attempt: attempt.number, state: attempt.state.rawValue,
            start: attempt.start.milliseconds, end: attempt.end?.milliseconds,
            isEndEstimated: attempt.isEndEstimated ? true : nil,
            preempted: attempt.isPreempted ? true : nil,
            unstarted: attempt.isUnstarted ? true : nil)
    }
}

extension MemberMapView {
    init(_ states: MemberStates, positions: Range<Int>, cellsMax: Int) {
        let (indices, size) = (states.indices, (positions.count + cellsMax - 1) / cellsMax)
        let starts = stride(from: positions.lowerBound, to: positions.upperBound, by: size)
        self.init(
            members: indices.count, positions: positions, cellSize: size,
            first: starts.map { indices[$0] },
            last: starts.map { indices[min($0 + size, positions.upperBound) - 1] },
            counts: states.counts(in: positions, cellSize: size).reduce(into: [:]) {
                $0[$1.key.rawValue] = $1.value
            })
    }
}

/// The reply to `GET /v1/tasks/{id}/history` and `GET /v1/nodes/{id}/history`.
struct UseHistoryView: Encodable {
    /// One node's samples of resource usage over time.
    struct Series: Encodable {
        let node: String
        let attempt: Int?
        var intervalSeconds: Int?
        var samples: [Sample] = []
        /// Why the node returned no samples.
        var unavailable: String?

        enum CodingKeys: String, CodingKey {
            case node, attempt, samples, unavailable
            case intervalSeconds = "interval_seconds"
        }
    }

    struct Sample: Encodable {
        let time: Int64
        let cpus: Double
        let memory: UInt64

        enum CodingKeys: String, CodingKey {
            case cpus, memory
            case time = "time_ms"
        }

        init(_ sample: TimeSeries<Resources>.Sample) {
            let amount = AmountView(sample.value)
            (time, cpus, memory) = (sample.time.milliseconds, amount.cpus, amount.memory)
        }
    }

    let now = NodeDriver.wallTime.milliseconds
    let series: [Series]
    /// How many earlier attempts are left out.
    let omitted: Int

    enum CodingKeys: String, CodingKey {
        case series, omitted
        case now = "now_ms"
    }
}

/// The reply to `GET /v1/trees/{id}/entries`: part of one folder.
struct FolderView: Encodable {
    struct Entry: Encodable {
        let name: String
        let path: String
        let kind: String
        let sizeBytes: UInt64
        let modified: String
        let target: String?

        enum CodingKeys: String, CodingKey {
            case name, path, kind, modified, target
            case sizeBytes = "size_bytes"
        }

        init(_ entry: TreeEntry) {
            name = String(decoding: entry.path.name, as: UTF8.self)
            (path, kind, sizeBytes) = (entry.path.description, "\(entry.kind)", entry.sizeBytes)
            modified = Quantities.text(
                WallTime(milliseconds: entry.modifiedNanoseconds / 1_000_000))
            target = entry.kind == .link ? String(decoding: entry.linkTarget, as: UTF8.self) : nil
        }
    }

    let entries: [Entry]
    /// The cursor for the following entries, if there are any.
    let next: String?
}
