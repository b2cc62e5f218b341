import Model

/// Changes that wait to be pushed, one delta per task: own ones, and rumours that are passed on.
struct TableOutbox: Sendable {
    /// Changes that are told to the same peers.
    struct Lane: Sendable {
        private(set) var deltas: [TaskID: TaskDelta] = [:]
        private var order: [TaskID] = []
        /// How far the rumours in it still travel.
        private(set) var hops: UInt8 = 0

        /// The tasks in it, in the order in which they were changed.
        var ids: [TaskID] { order.filter { deltas[$0] != nil } }

        var isEmpty: Bool { deltas.isEmpty }

        mutating func add(_ delta: TaskDelta, hops: UInt8 = 0) {
            if deltas[delta.id] == nil {
                order.append(delta.id)
                deltas[delta.id] = delta
            } else {
                deltas[delta.id]?.absorb(delta)
            }
            self.hops = max(self.hops, hops)
        }

        mutating func remove(_ id: TaskID) { deltas[id] = nil }
    }

    var own = Lane()
    var passedOn = Lane()

    /// So many tasks wait at most before they are pushed without further delay.
    static let countMax = 4_096

    var isEmpty: Bool { own.isEmpty && passedOn.isEmpty }
    var count: Int { own.deltas.count + passedOn.deltas.count }
    var isFull: Bool { count >= TableOutbox.countMax }

    mutating func remove(_ id: TaskID) {
        own.remove(id)
        passedOn.remove(id)
    }
}

/// A submission of this node that may still lack copies.
struct TableSubmission: Sendable {
    var wantedCopies: Int
    var isOnOwnDisk = false
    var isOwnDiskRefused = false
    var holders: Set<NodeID> = []
    /// How often it was found to lack copies.
    var looks = 0
    /// At which look it is pushed again.
    ///
    /// Not at the first, which comes soon after the submission itself: that is given its time.
    private(set) var nextPush = 2

    var copies: Int { (isOnOwnDisk ? 1 : 0) + holders.count }

    /// It was pushed to peers that lack it: the next time is twice as far, unless some were left out.
    mutating func wasPushed(toAll isWhole: Bool) {
        nextPush = isWhole ? max(2, 2 * looks) : min(nextPush, looks + 1)
    }
}

/// What may still be sent to gather copies of submissions, of all peers together.
struct CopyBudget: Sendable {
    private var leftBytes = 0
    private var end = Instant.zero

    /// Begins anew when the last one's time is over.
    mutating func renew(at now: Instant, for interval: Duration) {
        guard end <= now else { return }
        leftBytes = TableConfiguration.copiesSizeBytesMax
        end = now + interval
    }

    /// Takes what up to `count` copies cost.
    ///
    /// - Returns: How many there is room for.
    mutating func take(_ count: Int, sizeBytes: Int) -> Int {
        let paid = min(count, leftBytes / sizeBytes)
        leftBytes -= paid * sizeBytes
        return paid
    }
}

/// Encoded deltas that fit one message.
struct TablePart: Sendable {
    /// The tasks whose submission is among them.
    private(set) var submitted: [TaskID] = []
    private(set) var count = 0
    private var content = ByteWriter()

    /// Adds a delta unless it does not fit; the first one always does.
    mutating func add(_ delta: TaskDelta, sizeBytesMax: Int) -> Bool {
        let bytes = delta.encoded
        guard
            count == 0
                || content.bytes.count + bytes.count <= sizeBytesMax
                    && count < TableMessage.deltasMax
        else { return false }
        content.raw(bytes)
        count += 1
        if delta.submission != nil { submitted.append(delta.id) }
        return true
    }

    /// The message, with the head that `TableMessage` writes before the deltas.
    func message(after head: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(reservingBytes: head.count + content.bytes.count + 8)
        writer.raw(head)
        writer.varint(UInt64(count))
        writer.raw(content.bytes)
        return writer.bytes
    }

    /// Deltas in portions that fit a message, at least one in each.
    static func divide(_ deltas: [TaskDelta], sizeBytesMax: Int) -> [TablePart] {
        var parts: [TablePart] = []
        var part = TablePart()
        for delta in deltas where !part.add(delta, sizeBytesMax: sizeBytesMax) {
            parts.append(part)
            part = TablePart()
            _ = part.add(delta, sizeBytesMax: sizeBytesMax)
        }
        if part.count > 0 { parts.append(part) }
        return parts
    }
}
