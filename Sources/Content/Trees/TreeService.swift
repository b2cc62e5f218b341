import Messaging
package import Model
package import Table

/// Fetches, locates, copies, repairs and evicts file trees.
///
/// This type connects the components that hold the rules. A node without trees sets no timer and
/// sends nothing.
package struct TreeService: Sendable {
    /// A request to `TreeService`, from another component or from one of its own helpers.
    package enum Command {
        /// Get a tree onto this node; ends with `Action.treeArrived` or `.treeUnavailable`.
        case need(BlobDigest)
        /// Replicate a tree until `copies` nodes, including this one, store it; try `preferring`
        /// first.
        case copy(BlobDigest, for: TreeCopies.Owner, copies: Int, preferring: NodeID? = nil)
        /// Find the peers that store a tree.
        case locate(BlobDigest, for: TreeSearches.Owner)
        /// Remember which peer stores a new tree that no task references.
        case hint(BlobDigest, holder: NodeID)
        /// Keep the outputs of a task or array from being evicted, or stop doing so.
        case pinOutputs(of: TaskID, Bool)
        /// Drop a replaced checkpoint soon, unless a task references it.
        case supersede(BlobDigest)
        /// A snapshot has ended on this node; the tree is `nil` if it failed.
        case snapshotTaken(BlobDigest?, of: SnapshotSource)
        /// Copy every tree to a peer, avoiding the given ones if possible; see `startHandover`.
        case handOver(avoiding: [NodeID])
        case findSources(BlobDigest, excluding: [NodeID])
        case check([BlobDigest])
        /// Fetch the missing blobs of damaged trees.
        case mend
        /// Tell a client which reachable nodes store each tree, or only how many (up to two).
        case count([BlobDigest], for: TreeSearches.Owner)
        case found(TreeSearches.Findings)
        /// A copy has ended; `isRefused` if every peer that was asked has declined it.
        case copied(BlobDigest, for: TreeCopies.Owner, holders: [NodeID], isRefused: Bool = false)
    }

    /// The service's timers.
    package enum Timer: Sendable {
        case search(UInt64)
        case copy(UInt64)
        case repair
        case sweep
    }

    /// How many peers, in rendezvous hashing order, a search for a tree asks first.
    private static let likelyRanks = 3
    /// How many hints are kept about which peer stores an unreferenced tree.
    private static let hintsMax = 64

    private let node: NodeID
    private let timing: BlobTiming
    private let mutation: NodeMutation?
    /// Which trees the task table references.
    package private(set) var index: TreeIndex
    /// Which trees are on this node's disk.
    package private(set) var stored: TreeRetention
    private(set) var fetches = TreeFetches()
    private(set) var searches = TreeSearches()
    private(set) var copies: TreeCopies
    /// Tracks which stored trees lack a second copy.
    package private(set) var repair: TreeRepair
    private var eviction: ResultEviction
    private var data = DataCopies()
    /// The reachable peers.
    private var peers: [NodeID] = []
    /// The peers whose replicas don't count while this node hands over trees to leave or drain.
    private var avoided: [NodeID] = []
    private var hints: [(tree: BlobDigest, holder: NodeID)] = []
    private var counter: QueryCounter
    /// Whether the store has listed its trees; until then peers get no answer.
    package private(set) var hasInventory = false

    init(
        node: NodeID, timing: BlobTiming, mutation: NodeMutation?, _ table: TaskTable,
        counter: QueryCounter
    ) {
        (self.node, self.timing, self.mutation) = (node, timing, mutation)
        index = TreeIndex(mutation: mutation)
        stored = TreeRetention(timing: timing, mutation: mutation)
        copies = TreeCopies(node: node, timing: timing)
        repair = TreeRepair(timing: timing)
        eviction = ResultEviction(node: node, timing: timing, mutation: mutation)
        self.counter = counter
        for record in table.records { _ = index.update(record, table) }
        _ = index.takeRerated()
    }

    // MARK: The rest of the node

    /// Carries out a command.
    mutating func handle(_ command: Command, at now: Instant) -> [Action] {
        switch command {
        case .need(let tree):
            guard stored[tree] == nil else { return [.treeArrived(tree)] }
            return fetches.need(tree, isNeeded: true, peers: peers)
        case .copy(let tree, let owner, let count, let first):
            return copy(tree, for: owner, count: count, preferring: first, at: now)
        case .locate(let tree, let owner): return search([tree], for: owner, at: now)
        case .hint(let tree, let holder):
            hints = hints.suffix(TreeService.hintsMax - 1) + [(tree, holder)]
            return []
        case .pinOutputs(let task, let isNeeded):
            return index.pinOutputs(of: task, isNeeded).flatMap { watch($0, at: now) }
        case .supersede(let tree): return stored.supersede(tree, at: now)
        case .snapshotTaken(let tree, let source):
            stored.snapshotTaken(tree, of: source)
            return []
        case .handOver(let nodes):
            avoided = peers.allSatisfy(nodes.contains) ? [] : nodes
            return startHandover(at: now)
        case .findSources(let tree, let tried):
            return search([tree], for: .fetch(tried: tried), excluding: tried, at: now)
        case .check(let trees): return search(trees, for: .repair, excluding: avoided, at: now)
        case .mend: return stored.damaged.sorted().flatMap { refetch($0) }
        case .count(let trees, let owner): return search(trees, for: owner, at: now)
        case .found(let findings): return found(findings, at: now)
        case .copied(let tree, let owner, let holders, let isRefused):
            if case .repair = owner { data.setRefused(tree, isRefused) }
            return copied(tree, for: owner, holders: holders, at: now)
        }
    }

    /// Reindexes a task whose record changed or was collected.
    package mutating func taskChanged(_ task: TaskID, _ table: TaskTable, at now: Instant)
        -> [Action]
    {
        let record = table.record(task)
        let hasCheckpoints = record?.spec.checkpoint != nil || record?.kind.standsForItself == false
        let checkpoints = hasCheckpoints ? index.checkpoints(of: task) : []
        let trees = record.map { index.update($0, table) } ?? index.remove(task, table)
        for sketch in record?.spec.sketches ?? [] { stored.describe(sketch) }
        let rerated = index.takeRerated()
        for tree in rerated { stored.setUnfetched(tree, index[tree]?.isUnfetched == true) }
        let review = rerated.isEmpty ? [] : stored.review(at: now)
        return review
            + trees.flatMap { tree in
                stored.setNamed(tree, isProtected(tree), at: now) + watch(tree, at: now)
                    + (checkpoints.contains(tree) ? stored.supersede(tree, at: now) : [])
            }
    }

    /// Sets the versions of data sets that are kept.
    mutating func setDataSets(_ versions: [DataVersion], at now: Instant) -> [Action] {
        guard !mutation.isOn(.forgetsDataSets) else { return [] }
        data.replace(with: versions)
        let changed = index.setDataSets(versions)
        guard !changed.isEmpty else { return [] }
        stored.setDataBytes(data.diskBytes(in: stored))
        return changed.flatMap { tree in
            stored.markAsDataSet(tree)
            if let sketch = index[tree]?.sketch { stored.describe(sketch) }
            return stored.setNamed(tree, isProtected(tree), at: now) + watch(tree, at: now)
        } + stored.review(at: now)
    }

    /// Whether a tree is a data set for which this node would have no room.
    package func lacksRoom(forData tree: FileTree) -> Bool {
        index[tree.digest]?.isDataSet == true && !expects(tree.digest)
            && tree.sizeBytes.less(data.sharedBytes(of: tree.digest, in: stored))
                > stored.room.dataRoomBytes()
    }

    /// Whether a tree is here, or on its way.
    package func expects(_ tree: BlobDigest) -> Bool {
        stored[tree] != nil || fetches.isFetching(tree)
    }

    /// Sets the reachable peers.
    mutating func peersChanged(_ peers: [NodeID], at now: Instant) -> [Action] {
        guard peers != self.peers else { return [] }
        self.peers = peers
        return stored.count > 0 ? repair.rescan(at: now) : []
    }

    /// Records that the node gained or lost its lease.
    package mutating func setInTouch(_ isInTouch: Bool, at now: Instant) {
        stored.setInTouch(isInTouch, at: now)
    }

    /// Records that a peer's task table matched this node's.
    package mutating func tableAgreed() { stored.tableAgreed() }

    /// Starts copying all trees to peers for a leave or drain, until `repair.isHandoverOver`.
    package mutating func startHandover(at now: Instant) -> [Action] {
        repair.startHandover(hasTrees: stored.count > 0, at: now)
    }

    /// Resets the handover of this node's trees to peers, once it is finished or canceled.
    package mutating func cancelHandover() {
        avoided = []
        repair.cancelHandover()
    }

    /// Whether any reachable peer can store trees.
    package var hasPeers: Bool { !peers.isEmpty }

    /// The peers that may be asked to store copies of trees.
    private var keepers: [NodeID] {
        avoided.isEmpty ? peers : peers.filter { !avoided.contains($0) }
    }

    /// The index entries of stored trees that have no known copy on another node.
    package var unshared: [TreeIndex.Use] {
        stored.digests.compactMap { repair.partner(of: $0) == nil ? index[$0] : nil }
    }

    /// Whether this node has the only copy of an unfinished task's tree, or of a data set for which
    /// a peer may have room.
    package var owesCopies: Bool {
        stored.digests.contains { tree in
            guard repair.partner(of: tree) == nil, let use = index[tree] else { return false }
            return use.isNeeded || use.isDataSet && !data.refused.contains(tree)
        }
    }

    /// Handles an expired timer, unless it is obsolete.
    mutating func expired(_ timer: Timer, _ table: TaskTable, at now: Instant) -> [Action] {
        switch timer {
        case .search(let id): return searches.expired(id, peers: peers, at: now)
        case .copy(let id): return copies.poll(id, peers: keepers, at: now)
        case .repair:
            let targets = mutation.isOn(.skipsRepair) ? [] : peers
            return repair.expired(stored, index, peers: targets, at: now)
        case .sweep: return sweep(table, at: now)
        }
    }

    // MARK: Making room

    /// Drops trees that can be made again, for tasks that are filling the disk.
    mutating func makeRoom(on disk: DiskRoom, at now: Instant) -> (
        actions: [Action], mayHaveMore: Bool
    ) {
        stored.measured(disk)
        let spare = stored.spare(index, hasPeers: hasPeers, isInUse: copies.isCopying, at: now)
        return (drop(spare.chosen), spare.mayHaveMore)
    }

    /// Records the space that kept folders with results take.
    mutating func setResultFolderBytes(_ bytes: UInt64) { stored.setResultFolderBytes(bytes) }

    private mutating func sweep(_ table: TaskTable, at now: Instant) -> [Action] {
        let isInUse = copies.isCopying
        guard let sweep = stored.sweep(index, hasPeers: hasPeers, isInUse: isInUse, at: now)
        else { return [] }
        var (dropped, steps): (_, [Action]) = (sweep.chosen, [])
        if !stored.isUnderPressure {
            eviction.relax()
        } else if sweep.isSettled, dropped.isEmpty, let spare = takeSpareData(at: now) {
            steps = [eviction.handOver(data: spare, repair)] + stored.sweepSoon(at: now)
        } else if sweep.isSettled {
            let (trees, passing) = stored.unfetched(index, isInUse: isInUse, at: now)
            steps = ScheduleResults.bound(trees, toBytes: stored.room.schedulesBytesMax, table)
            if steps.isEmpty {
                let step = eviction.step(trees, passing, stored.room, index, repair, table, at: now)
                (dropped, steps) = (dropped + step.dropped, step.actions)
            }
        }
        let timers = sweep.actions + (eviction.isActive ? stored.sweepSoon(at: now) : [])
        return timers + drop(dropped) + steps
    }

    /// Picks a data set version that this node could evict, if peers promise to keep their copies.
    private mutating func takeSpareData(at now: Instant) -> BlobDigest? {
        guard stored.room.excessBytes > 0, !eviction.isHandingOver,
            keepers.count >= DataCopies.keptCount
        else { return nil }
        return data.takeSpare(stored, index, notOfferedSince: now - timing.auditInterval, at: now)
    }

    /// Updates the space that data sets take, after a tree has come or gone.
    private mutating func recountData(after tree: BlobDigest) {
        if index[tree]?.isDataSet == true { stored.setDataBytes(data.diskBytes(in: stored)) }
    }

    private mutating func drop(_ trees: [BlobDigest]) -> [Action] {
        let dropped = stored.drop(trees)
        for tree in dropped {
            repair.setPartner(nil, of: tree.digest)
            eviction.keep(tree.digest)
            recountData(after: tree.digest)
        }
        return dropped.isEmpty ? [] : [.store(.drop(dropped))]
    }

    // MARK: The store

    /// Takes in what the store reports about trees; other events are ignored.
    package mutating func handle(_ event: BlobEvent, at now: Instant) -> [Action] {
        switch event {
        case .inventory(let trees):
            hasInventory = true
            return trees.flatMap { add($0, at: now) }
        case .stored(let tree): return add(tree, at: now)
        case .lost(let trees): return trees.flatMap { lost($0) }
        case .damaged(let tree):
            let timers = stored.add(
                tree, isNamed: isProtected(tree.digest), isDamaged: true, at: now)
            stored.setUnfetched(tree.digest, index[tree.digest]?.isUnfetched == true)
            return timers + repair.rescan(at: now)
        case .progress(.tree(let tree), let bytes):
            fetches.progress(tree, receivedBytes: bytes)
            return []
        case .fetched(.tree(let tree), let result):
            if result == .complete, stored[tree] != nil, let source = fetches.source(of: tree) {
                repair.setPartner(source, of: tree)
            }
            return fetches.fetched(tree, result, peers: peers)
        case .usage(let used, let budget):
            stored.usage(usedBytes: used, budgetBytes: budget)
            return stored.review(at: now)
        case .disk(let disk):
            stored.measured(disk)
            return stored.review(at: now)
        case .progress, .fetched, .roomWanted, .outputsStored, .folderKept, .snapshotTaken,
            .checkpointStored:
            return []
        }
    }

    private mutating func add(_ tree: StoredTree, at now: Instant) -> [Action] {
        let timers = stored.add(tree, isNamed: isProtected(tree.digest), at: now)
        stored.setUnfetched(tree.digest, index[tree.digest]?.isUnfetched == true)
        eviction.keep(tree.digest)
        recountData(after: tree.digest)
        if let sketch = index[tree.digest]?.sketch { stored.describe(sketch) }
        return timers + watch(tree.digest, at: now) + fetches.stored(tree.digest)
    }

    private mutating func lost(_ tree: BlobDigest) -> [Action] {
        stored.remove(tree)
        repair.setPartner(nil, of: tree)
        recountData(after: tree)
        return refetch(tree)
    }

    /// Refetches a damaged tree that a task references, since peers may count on this replica.
    private mutating func refetch(_ tree: BlobDigest) -> [Action] {
        guard index[tree] != nil, !mutation.isOn(.skipsRepair) else { return [] }
        return fetches.need(tree, isNeeded: false, peers: peers)
    }

    private func isProtected(_ tree: BlobDigest) -> Bool {
        index[tree] != nil && !mutation.isOn(.dropsNamedTrees)
    }

    private mutating func watch(_ tree: BlobDigest, at now: Instant) -> [Action] {
        guard stored[tree] != nil, let use = index[tree] else { return [] }
        return repair.watch(tree, isPinned: use.isPinned, at: now)
    }

    // MARK: Peers

    /// Takes in a peer's message about trees; other messages are ignored.
    package mutating func received(
        _ message: BlobMessage, from peer: NodeID, isLeaving: Bool, at now: Instant
    ) -> [Action] {
        switch message {
        case .query(let id, let trees) where hasInventory:
            let held = trees.filter {
                stored[$0] != nil
                    || !stored.damaged.isEmpty && stored.damaged.contains($0.damagedName)
            }
            return [.send(blobs: .storedTrees(id, held, isLeaving: isLeaving), to: peer)]
        case .storedTrees(let id, let trees, let isPeerLeaving):
            return searches.answered(
                id, by: peer, holding: trees, isLeaving: isPeerLeaving, peers: peers, at: now)
        case .keep(let id, let request) where hasInventory:
            guard !isLeaving, accepts(request), eviction.promises(request.tree, to: peer) else {
                return [.send(blobs: .kept(id, .refused, receivedBytes: 0), to: peer)]
            }
            guard stored[request.tree] != nil else {
                return fetches.keep(request, for: peer, wait: id, peers: peers)
            }
            stored.promise(request.tree, at: now)
            return [.send(blobs: .kept(id, .stored, receivedBytes: 0), to: peer)]
        case .kept(let id, let state, let bytes):
            return copies.answered(
                id, by: peer, state, receivedBytes: bytes, peers: keepers, at: now)
        default: return []
        }
    }

    private func accepts(_ request: BlobMessage.KeepRequest) -> Bool {
        guard !expects(request.tree) else { return true }
        let bytes = request.diskBytes.less(data.sharedBytes(of: request.tree, in: stored))
        guard !request.isUrgent else {
            return stored.room.canMakeRoom(for: bytes, after: fetches.promisedBytes)
        }
        return stored.room.hasSpareRoom(
            for: fetches.promisedBytes &+ bytes, isUnfetched: index[request.tree]?.isLasting == true
        )
    }

    // MARK: Searches and copies

    private mutating func search(
        _ trees: [BlobDigest], for owner: TreeSearches.Owner, excluding excluded: [NodeID] = [],
        at now: Instant
    ) -> [Action] {
        let reachable = Set(peers)
        let questions = trees.map { tree -> (tree: BlobDigest, likely: [NodeID]) in
            if owner == .repair, let partner = repair.partner(of: tree), reachable.contains(partner)
            {
                return (tree, [partner])
            }
            var likely = Array(Rendezvous.ranked(peers, for: tree).prefix(TreeService.likelyRanks))
            let known = index[tree]?.likelyHolder ?? hints.last { $0.tree == tree }?.holder
            if let known, reachable.contains(known), !likely.contains(known) {
                likely.append(known)
            }
            return (tree, likely)
        }
        let twice = owner.isCensus ? trees.filter { stored[$0] == nil } : []
        return searches.start(
            counter.next(), for: owner, questions, twice: Set(twice), excluding: excluded,
            peers: peers, at: now)
    }

    private mutating func found(_ findings: TreeSearches.Findings, at now: Instant) -> [Action] {
        guard let tree = findings.trees.first else { return [] }
        let holders = findings.holders[tree] ?? []
        switch findings.owner {
        case .client(let request): return [.replyHolders(request, holders)]
        case .submission(let request): return [.inputsCopied(request, copies: holders.count)]
        case .fetch(let tried) where holders.isEmpty && stored.damaged.contains(tree):
            // No intact copy exists, but another damaged one probably has the missing blobs.
            return search([tree.damagedName], for: .mending, excluding: tried, at: now)
        case .fetch: return fetches.found(holders.filter(peers.contains), of: tree, peers: peers)
        case .mending:
            return fetches.found(holders.filter(peers.contains), of: tree.damagedName, peers: peers)
        case .census(let request):
            let counts = findings.trees.map {
                (findings.holders[$0]?.count ?? 0) + (stored[$0] == nil ? 0 : 1)
            }
            return [.reply(request, .copyCounts(counts))]
        case .listing(let request):
            let all = findings.trees.map {
                (stored[$0] == nil ? [] : [node]) + (findings.holders[$0] ?? [])
            }
            return [.reply(request, .allHolders(all))]
        case .repair: return repair.checked(findings, stored, index, at: now)
        }
    }

    private mutating func copy(
        _ tree: BlobDigest, for owner: TreeCopies.Owner, count: Int, preferring first: NodeID?,
        at now: Instant
    ) -> [Action] {
        var isUrgent = true
        switch owner {
        case .repair: isUrgent = index[tree]?.isPinned == true
        case .eviction: isUrgent = false
        case .client, .submission, .outputs, .checkpoint: eviction.keep(tree)
        }
        if case .submission(let request) = owner, mutation.isOn(.acknowledgesBeforeCopy) {
            return [.inputsCopied(request, copies: count)]
        }
        let request = BlobMessage.KeepRequest(
            tree: tree, diskBytes: stored[tree]?.diskBytes ?? 0, isUrgent: isUrgent)
        return copies.start(
            counter.next(), for: owner, request, wanted: count - 1, preferring: first,
            peers: keepers, at: now)
    }

    private mutating func copied(
        _ tree: BlobDigest, for owner: TreeCopies.Owner, holders: [NodeID], at now: Instant
    ) -> [Action] {
        let isHere = stored[tree] != nil
        if isHere, let partner = holders.first { repair.setPartner(partner, of: tree) }
        let count = holders.count + (isHere ? 1 : 0)
        switch owner {
        case .client(let request):
            stored.promise(tree, at: now)
            return [.reply(request, .treeCopies(count))]
        case .submission(let request): return [.inputsCopied(request, copies: count)]
        case .outputs(let container): return [.outputCopied(container, tree)]
        case .checkpoint(let container): return [.checkpointCopied(container, copies: count)]
        case .eviction:
            let isData = index[tree]?.isDataSet == true && !mutation.isOn(.dropsDataCopies)
            let isPromised = holders.count >= (isData ? DataCopies.keptCount : 1)
            let mayGo = eviction.handedOver(tree, isPromised: isPromised)
            return mayGo && index[tree]?.isNeeded != true ? drop([tree]) : []
        case .repair: return repair.copied(isStored: !holders.isEmpty, stored, index, at: now)
        }
    }
}
