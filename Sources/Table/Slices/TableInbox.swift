import CRDT
import Model

/// Peers' messages that wait for their turn, because earlier ones have used up the `WorkBudget`.
///
/// To the protocol, waiting here is a delay in the network, and an overflow is a lost message.
struct TableInbox: Sendable {
    /// The most bytes that wait.
    static let sizeBytesMax = 64 << 20
    /// The most messages that wait.
    static let countMax = 65_536

    private var messages: [(bytes: [UInt8], sender: NodeID)] = []
    private var takenCount = 0
    private var sizeBytes = 0

    var count: Int { messages.count - takenCount }

    /// Queues a message, or drops it if the inbox is full.
    mutating func add(_ bytes: [UInt8], from sender: NodeID) {
        guard count < Self.countMax, sizeBytes + bytes.count <= Self.sizeBytesMax else { return }
        messages.append((bytes, sender))
        sizeBytes += bytes.count
    }

    /// Removes and returns the oldest message.
    mutating func take() -> (bytes: [UInt8], sender: NodeID)? {
        guard count > 0 else { return nil }
        let message = messages[takenCount]
        messages[takenCount].bytes = []
        takenCount += 1
        sizeBytes -= message.bytes.count
        if takenCount >= count {
            messages.removeFirst(takenCount)
            takenCount = 0
        }
        return message
    }
}

/// The deltas of one message, which are merged a slice at a time.
struct TableMerge: Sendable {
    /// What is left of the message when all its deltas are merged.
    enum Ending: Sendable {
        case push(ack: UInt64)
        /// `reached` is the dot for which the sender sent the last record, if that is known.
        case records(voids: [TableMessage.VoidDots], reached: Dot?, isMore: Bool)
    }

    let sender: NodeID
    let ending: Ending
    /// The result so far.
    private(set) var taken: TaskTable.TakenDeltas
    private let hops: UInt8?
    private var deltas: [TaskDelta]
    private var mergedCount = 0

    /// If `hops` is set, new deltas are forwarded to a random peer.
    init(_ deltas: consuming TableDeltas, from sender: NodeID, hops: UInt8?, ending: Ending) {
        taken = TaskTable.TakenDeltas(isComplete: deltas.unreadableCount == 0)
        self.deltas = deltas.readable
        (self.sender, self.hops, self.ending) = (sender, hops, ending)
    }

    var isDone: Bool { mergedCount == deltas.count }

    /// Merges up to `count` more deltas, and returns their number.
    mutating func advance(in table: inout TaskTable, atMost count: Int, _ io: inout TableIO) -> Int
    {
        let slice = mergedCount..<mergedCount + min(count, deltas.count - mergedCount)
        table.take(slice, of: &deltas, from: sender, hops: hops, &taken, &io)
        mergedCount = slice.upperBound
        return slice.count
    }
}
