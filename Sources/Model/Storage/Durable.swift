/// One change to a node's durable store, which holds an ordered map for each `DurableSpace`.
package enum DurableWrite: Hashable, Sendable {
    /// Sets the value of a key.
    case put(DurableSpace, key: [UInt8], value: [UInt8])
    /// Removes a key; nothing happens when it is absent.
    case delete(DurableSpace, key: [UInt8])
    /// Removes every key from `from` (included) to `to` (excluded; `nil` for the space's end).
    case deleteRange(DurableSpace, from: [UInt8], to: [UInt8]?)
}

/// The key spaces of a node's durable store; raw values are on disk, and must keep their meaning.
package enum DurableSpace: UInt8, CaseIterable, Comparable, Sendable {
    /// Key material and genesis record; releases up to 0.8.0 may have left keys that begin with 16
    /// or 18.
    case identity = 1
    /// Admissions and known members.
    case membership = 2
    /// Task records, by task ID.
    case task = 3
    /// The collected tasks, and the table's causal context.
    case context = 4
    /// Raft log entries, by big-endian index.
    case raftLog = 5
    /// Raft's term and vote, and its snapshot.
    case raftState = 6
    /// The node's session, its lease and its tokens.
    case session = 7
    /// The image that each name refers to, by name.
    case images = 8
    /// The node's total running time, across restarts.
    case runningTime = 9
    /// The limits of submitters, by kind and name.
    case limits = 10
    /// The versions of each data set, by name.
    case data = 11
    /// Where each submitter's messages go, and how the last delivery went.
    case destinations = 12
    /// The daily totals of what this node has run, and the attempts that are not yet in them.
    case usage = 13

    package static func < (left: DurableSpace, right: DurableSpace) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// The ID of a disk write, reported back once it is durable; counts from 1 per boot.
package struct PersistTicket: Hashable, Comparable, Sendable {
    /// The write's sequence number within this boot.
    package var value: UInt64

    package init(_ value: UInt64) {
        self.value = value
    }

    /// Orders by time of issue.
    package static func < (left: PersistTicket, right: PersistTicket) -> Bool {
        left.value < right.value
    }
}

/// Everything that a node finds on its disk when it starts: each space's keys in rising order.
package struct DurableImage: Hashable, Sendable {
    /// One key and its value.
    package struct Row: Hashable, Sendable {
        /// The key.
        package var key: [UInt8]
        /// The value.
        package var value: [UInt8]

        package init(key: [UInt8], value: [UInt8]) {
            self.key = key
            self.value = value
        }
    }

    private var spaces: [DurableSpace: [Row]] = [:]

    package init() {}

    /// The rows of a key space; assigned rows must be sorted by key.
    package subscript(space: DurableSpace) -> [Row] {
        get { spaces[space] ?? [] }
        set { spaces[space] = newValue }
    }

    /// The value of a key, if it is there.
    package func value(of key: [UInt8], in space: DurableSpace) -> [UInt8]? {
        self[space].first { $0.key == key }?.value
    }
}
