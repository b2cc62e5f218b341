import Model

/// Batches one event's disk changes, and holds messages until the changes are durable.
struct RaftStorageQueue {
    /// The pending changes, written to disk once the current event has been handled.
    var write = RaftWrite()

    private struct Outstanding {
        var ticket: RaftTicket
        /// The first index that this write or a later one changes.
        var firstChangedIndex: UInt64
        var held: [(message: RaftMessage, receiver: NodeID)]
    }

    private var held: [(message: RaftMessage, receiver: NodeID)] = []
    private var outstanding: [Outstanding] = []
    private var lastTicket = RaftTicket(0)

    /// The first log index whose entry on disk may differ from memory; `UInt64.max` for none.
    ///
    /// All pending writes count, since one may remove an entry that a later write restores.
    var firstUnwrittenIndex: UInt64 {
        min(write.firstChangedIndex, outstanding.first?.firstChangedIndex ?? .max)
    }

    /// Sends a message once everything that was changed so far is on disk.
    mutating func sendWhenDurable(_ message: RaftMessage, to receiver: NodeID) {
        held.append((message, receiver))
    }

    /// Emits one event's batched write, if any, and the messages that need not wait for the disk.
    mutating func flush(emit: (RaftEffect) -> Void) {
        if !write.isEmpty {
            enqueue()
            emit(.persist(write, lastTicket))
            write = RaftWrite()
        } else if outstanding.isEmpty {
            for (message, receiver) in held { emit(.send(message, to: receiver)) }
        } else {
            outstanding[outstanding.count - 1].held += held
        }
        held = []
    }

    private mutating func enqueue() {
        lastTicket = RaftTicket(lastTicket.value + 1)
        let first = write.firstChangedIndex
        for position in outstanding.indices.reversed() {
            guard outstanding[position].firstChangedIndex > first else { break }
            outstanding[position].firstChangedIndex = first
        }
        outstanding.append(
            Outstanding(ticket: lastTicket, firstChangedIndex: first, held: held))
    }

    /// Marks this write and all earlier ones durable; returns the messages now released.
    mutating func complete(
        _ ticket: RaftTicket
    ) -> [(message: RaftMessage, receiver: NodeID)] {
        let done = outstanding.prefix { $0.ticket <= ticket }
        guard !done.isEmpty else { return [] }
        outstanding.removeFirst(done.count)
        return done.count == 1 ? done[0].held : done.flatMap(\.held)
    }
}

/// A partly received snapshot.
struct RaftIncomingSnapshot {
    /// The sending leader's term; another leader may split the snapshot differently.
    var leaderTerm: UInt64
    var index: UInt64
    var term: UInt64
    var totalBytes: UInt64
    var payload: [UInt8]
}
