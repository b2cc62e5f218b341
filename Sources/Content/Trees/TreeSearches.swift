package import Messaging
package import Model

/// Finds the peers that store file trees: asks the likely holders first, then the others in waves.
package struct TreeSearches: Sendable {
    /// What the search is for.
    package enum Owner: Equatable, Sendable {
        case client(RequestID)
        /// A repeated submission whose inputs are not on this node.
        case submission(RequestID)
        case fetch(tried: [NodeID])
        /// A search for partial copies from which to rebuild a tree that no peer has intact.
        case mending
        /// A client's request to count the copies of trees.
        case census(RequestID)
        /// A client's request to list all nodes that store the trees.
        case listing(RequestID)
        /// A search by `TreeRepair`; it ignores peers that are leaving, and asks only part of a
        /// large cluster.
        case repair

        var isCensus: Bool { if case .census = self { true } else { false } }
        var isListing: Bool { if case .listing = self { true } else { false } }
    }

    /// What a search has found.
    package struct Findings: Sendable {
        let owner: Owner
        let trees: [BlobDigest]
        /// For each tree found, the nodes that store it, in the order in which they answered.
        var holders: [BlobDigest: [NodeID]] = [:]
    }

    private struct Search: Sendable {
        var findings: Findings
        /// The trees for which the search must find two nodes with a copy, rather than one.
        let twice: Set<BlobDigest>
        /// The peers to skip: those that are excluded, or were already queried about every missing
        /// tree.
        var covered: Set<NodeID>
        /// The trees that each peer was asked about in the current wave, until it answers.
        var unanswered: [NodeID: [BlobDigest]] = [:]
        var waveCount = 0
        var isRepeated = false
        var due: Instant

        var missing: [BlobDigest] {
            findings.trees.filter {
                findings.owner.isListing
                    || findings.holders[$0]?.count ?? 0 < (twice.contains($0) ? 2 : 1)
            }
        }
    }

    /// How many searches run at a time for clients; fetches and repair have their own bounds.
    static let countMax = 4_096
    /// How many peers a search asks at once.
    static let waveSize = 32
    /// How long a peer has to answer; it is asked twice.
    static let answerWait: Duration = .seconds(1)
    /// How long to wait for slower peers once a copy of every tree has been found.
    private static let linger: Duration = .milliseconds(50)
    private static let repairWavesMax = 3

    private var searches: [UInt64: Search] = [:]

    var count: Int { searches.count }

    /// Starts a search for at most `BlobMessage.treesMax` trees; it ends with `Command.found`.
    mutating func start(
        _ id: UInt64, for owner: Owner, _ trees: [(tree: BlobDigest, likely: [NodeID])],
        twice: Set<BlobDigest> = [], excluding excluded: [NodeID] = [], peers: [NodeID],
        at now: Instant
    ) -> [Action] {
        var search = Search(
            findings: Findings(owner: owner, trees: trees.map(\.tree)), twice: twice,
            covered: Set(excluded),
            due: now)
        for (tree, likely) in trees {
            for peer in likely where !search.covered.contains(peer) {
                search.unanswered[peer, default: []].append(tree)
            }
        }
        guard !search.unanswered.isEmpty else { return advance(id, search, peers, at: now) }
        return beginWave(id, search, at: now)
    }

    /// Handles a peer's answer, even a late one.
    mutating func answered(
        _ id: UInt64, by peer: NodeID, holding trees: [BlobDigest], isLeaving: Bool,
        peers: [NodeID], at now: Instant
    ) -> [Action] {
        guard var search = searches[id] else { return [] }
        search.unanswered[peer] = nil
        if !isLeaving || search.findings.owner != .repair {
            let wanted = Set(search.findings.trees)
            for tree in trees where wanted.contains(tree) {
                guard search.findings.holders[tree]?.contains(peer) != true else { continue }
                search.findings.holders[tree, default: []].append(peer)
            }
        }
        if search.unanswered.isEmpty { return advance(id, search, peers, at: now) }
        defer { searches[id] = search }
        guard search.missing.isEmpty, search.due > now + TreeSearches.linger else { return [] }
        search.due = now + TreeSearches.linger
        return [.timer(.trees(.search(id)), due: search.due)]
    }

    /// Repeats a search's query to peers that have not answered, or continues without them.
    mutating func expired(_ id: UInt64, peers: [NodeID], at now: Instant) -> [Action] {
        guard var search = searches[id], search.due <= now else { return [] }
        if search.isRepeated || search.missing.isEmpty {
            return advance(id, search, peers, at: now)
        }
        search.isRepeated = true
        return ask(id, search, at: now)
    }

    private mutating func advance(
        _ id: UInt64, _ search: Search, _ peers: [NodeID], at now: Instant
    ) -> [Action] {
        var search = search
        let missing = search.missing
        let mayGoOn =
            search.findings.owner != .repair || search.waveCount < TreeSearches.repairWavesMax
        search.unanswered = [:]
        if let first = missing.first, mayGoOn {
            let rest = peers.filter { !search.covered.contains($0) }
            for peer in Rendezvous.ranked(rest, for: first).prefix(TreeSearches.waveSize) {
                search.unanswered[peer] = missing
            }
        }
        guard search.unanswered.isEmpty else { return beginWave(id, search, at: now) }
        searches[id] = nil
        return [.trees(.found(search.findings))]
    }

    private mutating func beginWave(_ id: UInt64, _ search: Search, at now: Instant) -> [Action] {
        var search = search
        let missingCount = search.missing.count
        search.covered.formUnion(search.unanswered.filter { $0.value.count == missingCount }.keys)
        search.waveCount += 1
        search.isRepeated = false
        return ask(id, search, at: now)
    }

    private mutating func ask(_ id: UInt64, _ search: Search, at now: Instant) -> [Action] {
        let due = now + TreeSearches.answerWait
        searches[id] = search
        searches[id]?.due = due
        let questions = search.unanswered.sorted { $0.key < $1.key }.map {
            Action.send(blobs: .query(id, $0.value), to: $0.key)
        }
        return [.timer(.trees(.search(id)), due: due)] + questions
    }
}
