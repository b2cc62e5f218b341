import Model

/// Nodes that joined a moment ago, and what this node is to tell those that it let in: its guests.
///
/// A newcomer was shown all that its host knew, and hardly anybody knows the newcomer yet. So its host tells
/// it what is news from then on, over the connection that they have, and others pass it over when they
/// gossip: many that join at once cost a few frames each, and no epidemic about each of them.
struct RecentJoiners: Sendable {
    /// Until when each of them is one.
    private var ends: [NodeID: Instant] = [:]
    /// Until when some of them is.
    private var lastEnd: Instant = .zero
    /// Until then there are more than hosts look after, and everybody tells them.
    private var crowdedUntil: Instant = .zero
    /// How much of the news each guest was shown when it came.
    private var sponsored: [NodeID: Int] = [:]
    private var news: [Rumour] = []
    /// When the guests are told.
    private(set) var due: Instant?
    /// When they are, though more news keeps coming.
    private var latest: Instant = .zero

    /// Whether there are newcomers whom their hosts tell what is news.
    func areSponsored(at now: Instant) -> Bool { now < lastEnd && crowdedUntil <= now }

    /// Whether this is one of them.
    func hasSponsor(_ node: NodeID, at now: Instant) -> Bool {
        ends[node].map { now < $0 && crowdedUntil <= now } ?? false
    }

    /// A node was let in, wherever that was.
    mutating func came(_ node: NodeID, until end: Instant, at now: Instant) {
        ends = ends.filter { now < $0.value }
        guard ends.count < GossipConfiguration.recentJoinersMax || ends[node] != nil else {
            crowdedUntil = end
            return
        }
        ends[node] = end
        lastEnd = max(lastEnd, end)
    }

    /// A node was let in here, and shown all that is known.
    mutating func welcome(_ node: NodeID, until end: Instant, at now: Instant) {
        came(node, until: end, at: now)
        sponsored[node] = ends[node] == nil ? nil : news.count
    }

    /// Keeps a rumour for the guests; those for which there is no room they hear from others.
    ///
    /// Each puts off the telling a little, for more may follow; but not beyond what the first one has set as
    /// the latest time.
    mutating func keep(_ rumour: Rumour, tellAt instant: Instant, atLatest end: Instant) {
        guard !sponsored.isEmpty, news.count < GossipConfiguration.newsForJoinersMax else { return }
        news.append(rumour)
        if due == nil { latest = end }
        due = min(instant, latest)
    }

    /// What each guest has not been told yet; those that have stayed long enough are guests no more.
    mutating func takeNews(at now: Instant) -> [(joiner: NodeID, news: ArraySlice<Rumour>)] {
        due = nil
        let told = sponsored.filter { $0.value < news.count }.sorted { $0.key < $1.key }
            .map { (joiner: $0.key, news: news[$0.value...]) }
        sponsored = sponsored.filter { now < ends[$0.key] ?? .zero }.mapValues { _ in 0 }
        news = []
        return told
    }
}
