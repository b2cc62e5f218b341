import Cluster
import ControlAPI
import Model

/// A ring buffer of the newest task and node changes, from which all event streams read.
///
/// A stream is only a position in it, so a slow reader costs no memory, and a new connection can
/// resume where an earlier one ended.
struct EventBuffer {
    enum Content: Sendable {
        case task(TaskStatus)
        case member(NodeStatus)
        /// Events before this one may be missing.
        case gap(EventGap)
        /// Shows that the node is alive, and detects a disconnected reader.
        case keepAlive
    }

    /// An event, with the ID that a reader uses to resume after it.
    struct Event: Sendable {
        let id: String
        let content: Content
    }

    /// How many events are kept.
    static let countMax = 8_192
    /// How many events a stream takes at a time.
    static let batchMax = 256

    /// The number of the newest event.
    private(set) var newest: UInt64 = 0
    /// The kept events; the oldest is at `start`.
    private var ring: [Content] = []
    private var start = 0
    /// The `NODE` prefix of event IDs, which are `NODE-RUN-NUMBER`; `RUN` changes at each restart.
    private let nodePrefix: String
    private let runPrefix: String

    init(node: String = "0", run: UInt64 = .random(in: 0 ... .max)) {
        nodePrefix = "\(node.prefix(8))-"
        runPrefix = "\(nodePrefix)\(String(run, radix: 16))-"
    }

    /// Appends an event, overwriting the oldest if the buffer is full.
    mutating func append(_ content: Content) {
        newest += 1
        guard ring.count == Self.countMax else { return ring.append(content) }
        ring[start] = content
        start = (start + 1) % Self.countMax
    }

    /// Advances the event number without storing an event, so resuming readers see a gap.
    mutating func skip() {
        newest += 1
        if !ring.isEmpty { removeAll() }
    }

    /// Frees the kept events.
    mutating func removeAll() { (ring, start) = ([], 0) }

    /// The ID of the event with this number.
    func id(_ number: UInt64) -> String { "\(runPrefix)\(number)" }

    /// The read position after an event ID, plus a gap notice if the ID is not from this buffer.
    func position(after id: String) -> (position: UInt64, gap: EventGap?) {
        guard id.utf8.starts(with: runPrefix.utf8) else {
            if id.utf8.starts(with: nodePrefix.utf8) { return (newest, .restart) }
            let isWellFormed = id.utf8.count { $0 == UInt8(ascii: "-") } == 2
            return (newest, isWellFormed ? .otherNode : .unknownID)
        }
        let digits = String(decoding: id.utf8.dropFirst(runPrefix.utf8.count), as: UTF8.self)
        guard let number = UInt64(digits), number <= newest else { return (newest, .unknownID) }
        return (number, nil)
    }

    /// Reads the events after `position` and advances it; a `gap` event comes first if any were
    /// lost.
    func read(after position: inout UInt64) -> [Event] {
        var events: [Event] = []
        let dropped = newest - UInt64(ring.count)
        if position < dropped {
            position = dropped
            events.append(Event(id: id(position), content: .gap(.overrun)))
        }
        while position < newest, events.count < Self.batchMax {
            let content = ring[(start + Int(position - dropped)) % ring.count]
            position += 1
            events.append(Event(id: id(position), content: content))
        }
        return events
    }
}

extension EventGap {
    static let overrun = EventGap(
        reason: "overrun", message: "the reader was too slow, or away for too long")
    static let restart = EventGap(reason: "restart", message: "the daemon has restarted")
    static let otherNode = EventGap(
        reason: "other_node", message: "the last event came from another node")
    static let unknownID = EventGap(
        reason: "unknown_id", message: "the node cannot resume after this event ID")
}
