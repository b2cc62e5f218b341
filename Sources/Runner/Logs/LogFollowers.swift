import Model

/// Who reads which log of this node, and how far: what somebody has yet to read is kept for him.
///
/// Readers may come by way of other nodes, and have no names: each is known by the place from which
/// on it will read next.
struct LogFollowers {
    /// How long a reader counts that does not ask for more: what it writes into may be slow, and its
    /// connection may break.
    static let silenceMax: Duration = .seconds(60)
    /// How long the first output is kept for somebody who is about to ask for it.
    static let delayMax: Duration = .seconds(10)
    /// How many readers of one log count; of more those do not that were silent for longest.
    static let countMax = 64

    private struct Follower {
        /// Where its last reading began: the answer may be lost, and is asked for again.
        var begin: LogCursor
        /// Where its next one will begin.
        var next: LogCursor
        /// When it does not count any more.
        var end: ContinuousClock.Instant
        /// Whether it may never come.
        var isAwaited = false
    }

    /// In the order in which they were heard of.
    private var followers: [ContainerID: [Follower]] = [:]
    /// The logs that hold more than usual, for their readers' sake.
    private var large: Set<ContainerID> = []

    /// A program starts, or the daemon does: readers come now, if there are any.
    ///
    /// With `isAwaited` nobody is known to read the log.
    mutating func expect(
        in id: ContainerID, at now: ContinuousClock.Instant, isAwaited: Bool = false
    ) {
        let end = now + LogFollowers.delayMax
        add(Follower(begin: .beginning, next: .beginning, end: end, isAwaited: isAwaited), to: id)
    }

    /// Somebody has read on.
    mutating func read(
        _ chunk: LogChunk, of id: ContainerID, from start: LogStart,
        at now: ContinuousClock.Instant
    ) {
        switch start {
        // For a copy, which needs the newest output alone.
        case .newest: return
        case .lastLines: break
        case .at(let place):
            let known = followers[id] ?? []
            let index =
                known.firstIndex { $0.next == place } ?? known.firstIndex { $0.begin == place }
            if let index { followers[id]?.remove(at: index) }
        }
        add(
            Follower(begin: chunk.begin, next: chunk.next, end: now + LogFollowers.silenceMax),
            to: id)
    }

    private mutating func add(_ follower: Follower, to id: ContainerID) {
        followers[id, default: []].append(follower)
        if followers[id, default: []].count > LogFollowers.countMax { followers[id]?.removeFirst() }
    }

    /// From where on somebody has yet to read a log; `nil` when nobody reads it.
    func place(in id: ContainerID, at now: ContinuousClock.Instant) -> LogCursor? {
        followers[id]?.filter { $0.end > now }.map(\.begin).min()
    }

    /// Whether all who count for a log may never come.
    func isOnlyAwaited(in id: ContainerID, at now: ContinuousClock.Instant) -> Bool {
        followers[id, default: []].allSatisfy { $0.isAwaited || $0.end <= now }
    }

    /// Takes note of whether a log was left with more than it usually holds.
    mutating func note(_ id: ContainerID, isLarge: Bool) {
        if isLarge { large.insert(id) } else { large.remove(id) }
    }

    /// Forgets who does not count any more.
    ///
    /// - Returns: The logs that hold more than usual: it may be more than they need to by now.
    mutating func expire(at now: ContinuousClock.Instant) -> [ContainerID] {
        followers = followers.compactMapValues { followers in
            let left = followers.filter { $0.end > now }
            return left.isEmpty ? nil : left
        }
        return large.sorted()
    }

    /// The log is gone.
    mutating func forget(_ id: ContainerID) {
        followers[id] = nil
        large.remove(id)
    }
}
