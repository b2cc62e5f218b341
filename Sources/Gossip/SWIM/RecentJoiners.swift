import Model

/// Tracks recent joiners, and the rumours to forward to those that this node sponsored.
///
/// Few members know a new joiner yet. So its sponsor forwards rumours to it by stream, and other
/// members skip it in gossip. A mass join then costs only a few frames per joiner.
struct RecentJoiners: Sendable {
    /// When each joiner stops counting as recent.
    private var ends: [NodeID: Instant] = [:]
    /// When the last of the joiners stops counting as recent.
    private var lastEnd: Instant = .zero
    /// Until this time, recent joiners exceed `recentJoinersMax`, so they get rumours by normal
    /// gossip instead of from their sponsors.
    private var crowdedUntil: Instant = .zero
    /// For each joiner that this node sponsored, how many of the buffered rumours it already has.
    private var sponsored: [NodeID: Int] = [:]
    private var news: [Rumour] = []
    /// When the buffered rumours are sent to the joiners.
    private(set) var due: Instant?
    /// The latest time to send the buffered rumours, even if more keep arriving.
    private var latest: Instant = .zero

    /// Whether any recent joiner gets its rumours from its sponsor.
    func areSponsored(at now: Instant) -> Bool { now < lastEnd && crowdedUntil <= now }

    /// Whether the node joined recently and gets its rumours from its sponsor.
    func hasSponsor(_ node: NodeID, at now: Instant) -> Bool {
        ends[node].map { now < $0 && crowdedUntil <= now } ?? false
    }

    /// Records that a node has joined, whichever member sponsored it.
    mutating func came(_ node: NodeID, until end: Instant, at now: Instant) {
        ends = ends.filter { now < $0.value }
        guard ends.count < GossipConfiguration.recentJoinersMax || ends[node] != nil else {
            crowdedUntil = end
            return
        }
        ends[node] = end
        lastEnd = max(lastEnd, end)
    }

    /// Records that this node has admitted a joiner and sent it the member list.
    mutating func welcome(_ node: NodeID, until end: Instant, at now: Instant) {
        came(node, until: end, at: now)
        sponsored[node] = ends[node] == nil ? nil : news.count
    }

    /// Buffers a rumour for the joiners that this node sponsors; if the buffer is full, other
    /// members must spread the rumour.
    ///
    /// For batching, each call postpones the send to `instant`, but not past the `end` given with
    /// the batch's first rumour.
    mutating func keep(_ rumour: Rumour, tellAt instant: Instant, atLatest end: Instant) {
        guard !sponsored.isEmpty, news.count < GossipConfiguration.newsForJoinersMax else { return }
        news.append(rumour)
        if due == nil { latest = end }
        due = min(instant, latest)
    }

    /// Returns the unsent rumours for each joiner and clears them; also stops tracking nodes that
    /// no longer count as recent joiners.
    mutating func takeNews(at now: Instant) -> [(joiner: NodeID, news: ArraySlice<Rumour>)] {
        due = nil
        let told = sponsored.filter { $0.value < news.count }.sorted { $0.key < $1.key }
            .map { (joiner: $0.key, news: news[$0.value...]) }
        sponsored = sponsored.filter { now < ends[$0.key] ?? .zero }.mapValues { _ in 0 }
        news = []
        return told
    }
}
