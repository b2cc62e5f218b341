import Model

/// Replicates every referenced local file tree to a second reachable node.
///
/// A tree's *partner* is one other node known to store it. Peers are searched for a tree when it
/// has no reachable partner, and at every periodic audit. It is copied only if no peer has it, so
/// new members cause no traffic. Searches are batched, and only a few copies run at a time.
package struct TreeRepair: Sendable {
    /// A leaving node's progress in copying its trees to other nodes.
    private enum Handover: Equatable, Sendable {
        case none
        case running(lastProgress: Instant, end: Instant)
        case over
    }

    /// A queue of trees to check or replicate, pinned ones first.
    private struct Backlog: Sendable {
        private var members: Set<BlobDigest> = []
        private var pinned: ArraySlice<BlobDigest> = []
        private var others: ArraySlice<BlobDigest> = []

        var count: Int { members.count }
        var isEmpty: Bool { members.isEmpty }

        mutating func add(_ tree: BlobDigest, isPinned: Bool) {
            guard members.insert(tree).inserted else { return }
            if isPinned { pinned.append(tree) } else { others.append(tree) }
        }

        mutating func next() -> BlobDigest? {
            guard let tree = pinned.popFirst() ?? others.popFirst() else { return nil }
            members.remove(tree)
            if members.isEmpty { self = Backlog() }
            return tree
        }
    }

    /// The time between two batches of checks, and the pause after a copy has failed.
    private static let batchInterval: Duration = .seconds(1)
    /// The time between two batches of replica checks while the node is leaving.
    private static let handoverInterval: Duration = .milliseconds(10)
    /// How many trees are copied to peers at a time.
    private static let copiesMax = FetchQueue.backgroundMax

    private let timing: BlobTiming
    private var partners: [BlobDigest: NodeID] = [:]
    private var unchecked = Backlog()
    /// Trees that no peer was found to have.
    private var lacking = Backlog()
    private var isChecking = false
    private var copyCount = 0
    /// Whether the set of peers has changed since the last scan of each tree's known replica.
    private var needsScan = false
    private var nextAudit: Instant?
    private var handover = Handover.none
    private var alarm = Alarm(.repair)

    init(timing: BlobTiming) {
        self.timing = timing
    }

    // MARK: Queries

    /// How many trees wait for a check or a copy.
    var backlogCount: Int { unchecked.count + lacking.count }

    /// Whether a leaving node has finished, or given up, copying its trees to peers.
    package var isHandoverOver: Bool { handover == .over }

    /// Another node that is known to store a tree.
    func partner(of tree: BlobDigest) -> NodeID? { partners[tree] }

    private var isHandingOver: Bool { handover != .none && handover != .over }

    private var interval: Duration {
        isHandingOver ? TreeRepair.handoverInterval : TreeRepair.batchInterval
    }

    // MARK: Events

    /// Records a peer that also stores a tree; pass `nil` once this node no longer stores it.
    mutating func setPartner(_ peer: NodeID?, of tree: BlobDigest) { partners[tree] = peer }

    /// Schedules a replica check for a tree that may just have been stored or referenced.
    mutating func watch(_ tree: BlobDigest, isPinned: Bool, at now: Instant) -> [Action] {
        if partners[tree] == nil { unchecked.add(tree, isPinned: isPinned) }
        return alarm.set(now + timing.repairDelay)
    }

    /// Schedules a scan of all trees, since replicas may be gone or peers may have new space.
    mutating func rescan(at now: Instant) -> [Action] {
        needsScan = true
        return alarm.set(now + (isHandingOver ? interval : timing.repairDelay))
    }

    /// Starts the next batch of checks and the next copies.
    mutating func expired(
        _ stored: TreeRetention, _ index: TreeIndex, peers: [NodeID], at now: Instant
    ) -> [Action] {
        guard alarm.rings(at: now) else { return [] }
        guard !peers.isEmpty else {
            // No peer can take copies; a new scan starts when one appears.
            abandonBacklog()
            if isHandingOver { handover = .over }
            return []
        }
        var actions = scanIfDue(stored, index, peers, at: now) + startCopies(stored, index)
        if !isChecking {
            var batch: [BlobDigest] = []
            while batch.count < BlobMessage.treesMax, let tree = unchecked.next() {
                if stored[tree] != nil, index[tree] != nil { batch.append(tree) }
            }
            isChecking = !batch.isEmpty
            if isChecking { actions.append(.trees(.check(batch))) }
        }
        return scheduleNext(hasTrees: stored.count > 0, at: now) + actions
    }

    /// Handles the findings of a batch of replica checks.
    mutating func checked(
        _ findings: TreeSearches.Findings, _ stored: TreeRetention, _ index: TreeIndex,
        at now: Instant
    ) -> [Action] {
        isChecking = false
        if !findings.holders.isEmpty { noteProgress(at: now) }
        for tree in findings.trees where stored[tree] != nil {
            partners[tree] = findings.holders[tree]?.first
            if partners[tree] == nil { lacking.add(tree, isPinned: index[tree]?.isPinned == true) }
        }
        if case .running(_, let end) = handover, now >= end { abandonBacklog() }
        let copies = startCopies(stored, index)
        return scheduleNext(hasTrees: true, at: now) + copies
    }

    /// Handles a finished copy; a tree that no peer accepted is retried at the next periodic check.
    mutating func copied(
        isStored: Bool, _ stored: TreeRetention, _ index: TreeIndex, at now: Instant
    ) -> [Action] {
        copyCount -= 1
        if isStored { noteProgress(at: now) }
        if case .running(let lastProgress, let end) = handover,
            now >= min(end, lastProgress + BlobTiming.handoverWait)
        {
            abandonBacklog()
        }
        let copies = isStored ? startCopies(stored, index) : []
        return scheduleNext(hasTrees: true, at: now) + copies
    }

    /// Starts checking and copying all trees at full speed before leaving; idempotent.
    mutating func startHandover(hasTrees: Bool, at now: Instant) -> [Action] {
        guard handover == .none else { return [] }
        guard hasTrees else {
            handover = .over
            return []
        }
        handover = .running(lastProgress: now, end: now + timing.copyTimeMax)
        // Forget known replicas: peers may have lost them since.
        partners = [:]
        return rescan(at: now)
    }

    /// Cancels the handover of trees to peers, because the node is no longer leaving.
    mutating func cancelHandover() { handover = .none }

    // MARK: Steps

    private mutating func scanIfDue(
        _ stored: TreeRetention, _ index: TreeIndex, _ peers: [NodeID], at now: Instant
    ) -> [Action] {
        let isAudit = !isHandingOver && nextAudit.map { $0 <= now } ?? false
        if isAudit || nextAudit == nil { nextAudit = now + timing.auditInterval }
        guard isAudit || needsScan else { return [] }
        needsScan = false
        let reachable = Set(peers)
        partners = partners.filter { reachable.contains($0.value) }
        let due = stored.digests.filter { (isAudit || partners[$0] == nil) && index[$0] != nil }
        for tree in due.sorted() { unchecked.add(tree, isPinned: index[tree]?.isPinned == true) }
        return stored.damaged.isEmpty ? [] : [.trees(.mend)]
    }

    private mutating func startCopies(_ stored: TreeRetention, _ index: TreeIndex) -> [Action] {
        var actions: [Action] = []
        while copyCount < TreeRepair.copiesMax, let tree = lacking.next() {
            guard stored[tree] != nil, index[tree] != nil, partners[tree] == nil else { continue }
            copyCount += 1
            actions.append(.trees(.copy(tree, for: .repair, copies: 2)))
        }
        return actions
    }

    private mutating func scheduleNext(hasTrees: Bool, at now: Instant) -> [Action] {
        let canCheck = !unchecked.isEmpty && !isChecking
        let canCopy = !lacking.isEmpty && copyCount < TreeRepair.copiesMax
        if canCheck || canCopy { return alarm.set(now + interval) }
        if isHandingOver {
            guard !needsScan, !isChecking, copyCount == 0 else { return [] }
            handover = .over
        }
        guard hasTrees, let nextAudit else { return [] }
        return alarm.set(max(nextAudit, now + interval))
    }

    private mutating func noteProgress(at now: Instant) {
        if case .running(_, let end) = handover { handover = .running(lastProgress: now, end: end) }
    }

    private mutating func abandonBacklog() {
        unchecked = Backlog()
        lacking = Backlog()
    }
}
