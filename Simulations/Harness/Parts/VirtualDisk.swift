package import Model

/// One machine's disk, on which synced writes survive any crash.
///
/// `WriteQueue` batches and orders the writes, as in the daemon's store. A crash keeps a prefix of
/// the unsynced writes: they are applied in order, each atomically.
package struct VirtualDisk: Sendable {
    private var spaces: [DurableSpace: Rows] = [:]
    private var queue: WriteQueue
    private var syncing: [WriteQueue.Write] = []
    /// Whether the disk is full, so that writes fail.
    package var isFull = false
    /// The share of syncs that fail though there is room, 0…1.
    package var failureShare = 0.0

    /// Makes an empty disk.
    package init(mutation: DriverMutation? = nil) {
        queue = WriteQueue(mutation: mutation)
    }

    /// Whether a sync is under way.
    package var isSyncing: Bool { !syncing.isEmpty }

    /// How many writes may be on disk but are not yet acknowledged.
    package var unsyncedCount: Int { queue.unanswered.count }

    /// Queues a write.
    package mutating func submit(_ changes: [DurableWrite], _ ticket: PersistTicket) {
        queue.submit(changes, ticket)
    }

    /// Resumes writing after the core was notified of a failure.
    package mutating func resume(after failure: WriteQueue.Failure) {
        queue.resume(after: failure)
    }

    /// What the disk does next.
    package enum Next {
        /// A sync begins, to be ended by `finishSync`; `premature` is an early reply, set only by a
        /// mutation.
        case sync(premature: WriteQueue.Answer?)
        /// A reply to deliver to the core.
        case tell(WriteQueue.Answer)
    }

    /// The disk's next action; `nil` while a sync is in progress or nothing is queued.
    package mutating func next() -> Next? {
        switch queue.next() {
        case .perform(let writes):
            syncing = writes
            return .sync(premature: queue.prematureAnswer)
        case .tell(let answer): return .tell(answer)
        case nil: return nil
        }
    }

    /// Ends the sync in progress.
    ///
    /// - Parameter fails: Whether it fails although the disk is not full.
    /// - Returns: The reply for the core.
    package mutating func finishSync(fails: Bool = false) -> WriteQueue.Answer {
        let done = syncing
        syncing = []
        guard !isFull, !fails else { return queue.finish("no space left on device") }
        for write in done { perform(write.changes) }
        return queue.finish(nil)
    }

    /// Simulates a crash in which only the first `survivors` unsynced writes reach the disk.
    package mutating func crash(survivors: Int) {
        if !isFull { queue.unanswered.prefix(survivors).forEach { perform($0.changes) } }
        syncing = []
        queue.forget()
    }

    /// The disk is lost, and a new one takes its place.
    package mutating func wipe() {
        spaces = [:]
        isFull = false
        failureShare = 0
        syncing = []
        queue.forget()
    }

    /// A separate disk with the same synced contents.
    package var copy: VirtualDisk {
        var copy = self
        copy.wipe()
        copy.spaces = spaces
        return copy
    }

    /// The value that is on disk for a key.
    package subscript(space: DurableSpace, key: [UInt8]) -> [UInt8]? { spaces[space]?[key] }

    /// The contents that a starting daemon loads.
    package var image: DurableImage {
        var image = DurableImage()
        for (space, rows) in spaces { image[space] = rows.inOrder }
        return image
    }

    private mutating func perform(_ writes: [DurableWrite]) {
        for write in writes {
            switch write {
            case .put(let space, let key, let value):
                spaces[space, default: Rows()][key] = value
            case .delete(let space, let key): spaces[space]?[key] = nil
            case .deleteRange(let space, let from, let to): spaces[space]?.delete(from, to)
            }
        }
    }
}

/// The rows of one `DurableSpace`, sorted by key.
private struct Rows: Sendable {
    private(set) var inOrder: [DurableImage.Row] = []

    subscript(key: [UInt8]) -> [UInt8]? {
        get {
            let place = place(of: key)
            return isKey(key, at: place) ? inOrder[place].value : nil
        }
        set {
            let place = place(of: key)
            switch (newValue, isKey(key, at: place)) {
            case (let newValue?, true): inOrder[place].value = newValue
            case (let newValue?, false):
                inOrder.insert(DurableImage.Row(key: key, value: newValue), at: place)
            case (nil, true): inOrder.remove(at: place)
            case (nil, false): break
            }
        }
    }

    /// Deletes the keys in `from..<to`, or to the end if `to` is `nil`.
    mutating func delete(_ from: [UInt8], _ to: [UInt8]?) {
        let first = place(of: from)
        inOrder.removeSubrange(first..<max(first, to.map(place) ?? inOrder.count))
    }

    private func isKey(_ key: [UInt8], at place: Int) -> Bool {
        place < inOrder.count && inOrder[place].key == key
    }

    /// How many keys come before this one.
    private func place(of key: [UInt8]) -> Int {
        // Try the end first: new keys mostly sort last, because log indices and IDs rise with time.
        guard let last = inOrder.last, !last.key.lexicographicallyPrecedes(key) else {
            return inOrder.count
        }
        var low = 0
        var high = inOrder.count - 1
        while low < high {
            let middle = (low + high) / 2
            if inOrder[middle].key.lexicographicallyPrecedes(key) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }
}
