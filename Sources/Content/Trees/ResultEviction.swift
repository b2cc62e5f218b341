import Messaging
import Model
import Table

/// Makes room among unfetched results, when nothing else can (decision 106).
///
/// A copy goes once a peer has promised to keep the tree: first those that a peer has already, then
/// those that a peer has room for. Last copies go only after the shortage has lasted: those of a schedule's
/// older runs, then the largest, each after its task's record says so on this node's disk.
struct ResultEviction: Sendable {
    /// Last copies whose tasks are being told.
    private struct Removal: Sendable {
        var trees: [BlobDigest]
        /// How many changes of the table must be on disk; `nil` until the marks are among them.
        var changeCount: UInt64?
    }

    /// How many trees are handed over, or removed, in one step.
    private static let batchMax = 1_024
    /// How many trees that no peer is known to have are offered before a last copy goes.
    private static let offersMax = 32

    private let node: NodeID
    private let timing: BlobTiming
    private let mutation: NodeMutation?
    private var shortSince: Instant?
    /// The trees that wait for a peer's promise.
    private var handing: Set<BlobDigest> = []
    /// The trees that were offered in this shortage, and how many of them had no known partner.
    private var offered: (trees: Set<BlobDigest>, unsharedCount: Int) = ([], 0)
    private var removal: Removal?

    init(node: NodeID, timing: BlobTiming, mutation: NodeMutation?) {
        (self.node, self.timing, self.mutation) = (node, timing, mutation)
    }

    /// Whether it has to be asked again soon.
    var isActive: Bool { shortSince != nil }

    /// Takes the next step; `trees` are those that may go, largest first.
    mutating func step(
        _ trees: [TreeRetention.Unfetched], _ passing: StoreRoom.Passing, _ room: StoreRoom,
        _ index: TreeIndex, _ repair: TreeRepair, _ table: TaskTable, at now: Instant
    ) -> (dropped: [BlobDigest], actions: [Action]) {
        let (ofDisk, ofBudget) = (room.diskShortage(passing), room.budgetShortage(passing))
        let shortage = max(ofDisk, ofBudget)
        guard shortage > 0 else {
            relax()
            return ([], [])
        }
        guard let since = shortSince else {
            shortSince = now
            return ([], ofDisk > 0 ? [.store(.clearCaches(untilFree: room.wantedFreeBytes))] : [])
        }
        let movable = trees.filter { !$0.isNew || ofDisk > 0 && room.isBelowFloor }.map(\.stored)
        guard removal == nil else { return (finishRemoval(among: movable, table), []) }
        guard handing.isEmpty else { return ([], []) }
        let offers = offer(movable, covering: shortage, repair)
        guard offers.isEmpty, now - since >= timing.shortageWait else { return ([], offers) }
        let runs = ScheduleResults.bound(trees, toBytes: .max, shortage: shortage, table)
        guard runs.isEmpty else { return ([], runs) }
        let last = movable.prefix(ResultEviction.batchMax).taking(shortage, size: \.diskBytes)
        guard !last.isEmpty else { return ([], []) }
        removal = Removal(trees: last.map(\.digest))
        guard !mutation.isOn(.removesResultsSilently) else { return ([], []) }
        let cause: ResultRemoval.Cause = ofDisk >= ofBudget ? .fullDisk : .filesMax
        let markings = index.markings(ofRemoving: Set(last.map(\.digest)), because: cause)
        return (
            [], markings.flatMap { [.markResults($0), ResultEviction.notice(of: $0, last, table)] }
        )
    }

    /// There is no shortage.
    mutating func relax() { (shortSince, offered, removal) = (nil, ([], 0), nil) }

    /// A peer has promised to keep a tree, or none has; returns whether this node may drop it.
    mutating func handedOver(_ tree: BlobDigest, isPromised: Bool) -> Bool {
        handing.remove(tree) != nil && isPromised
    }

    /// Whether this node may promise a peer to keep a tree that it has; it then does not drop it.
    ///
    /// Of two nodes that hand a tree to each other, the earlier in rendezvous order keeps it.
    mutating func promises(_ tree: BlobDigest, to peer: NodeID) -> Bool {
        guard !mutation.isOn(.dropsPromisedResults) else { return true }
        if handing.contains(tree), Rendezvous.ranked([node, peer], for: tree).first != node {
            return false
        }
        keep(tree)
        return true
    }

    /// Somebody counts on a tree, so it does not go on the strength of what was known before.
    mutating func keep(_ tree: BlobDigest) {
        handing.remove(tree)
        removal?.trees.removeAll { $0 == tree }
    }

    private mutating func offer(
        _ trees: [StoredTree], covering shortage: UInt64, _ repair: TreeRepair
    ) -> [Action] {
        let untried = trees.filter { !offered.trees.contains($0.digest) }
        var candidates = untried.filter { repair.partner(of: $0.digest) != nil }
        let areUnshared = candidates.isEmpty
        if areUnshared {
            candidates = Array(untried.prefix(ResultEviction.offersMax - offered.unsharedCount))
        }
        let batch = candidates.prefix(ResultEviction.batchMax).taking(shortage, size: \.diskBytes)
        if areUnshared { offered.unsharedCount += batch.count }
        handing = Set(batch.map(\.digest))
        offered.trees.formUnion(handing)
        return batch.map(\.digest).map {
            .trees(.copy($0, for: .eviction, copies: 2, preferring: repair.partner(of: $0)))
        }
    }

    private mutating func finishRemoval(among movable: [StoredTree], _ table: TaskTable)
        -> [BlobDigest]
    {
        let changeCount = removal?.changeCount ?? table.changeCount
        removal?.changeCount = changeCount
        guard table.hasWritten(changeCount) else { return [] }
        let trees = Set(removal?.trees ?? [])
        relax()
        return movable.map(\.digest).filter(trees.contains)
    }

    private static func notice(of marking: ResultMarking, _ trees: [StoredTree], _ table: TaskTable)
        -> Action
    {
        let bytes = trees.filter { marking.trees?.contains($0.digest) == true }.map(\.diskBytes)
        let owner = table.record(marking.task)?.spec.submitter.map { " of \($0)" } ?? ""
        let cause =
            marking.cause == .filesMax
            ? "unfetched results take more than --files-max" : "this node's disk is nearly full"
        return .warning(
            about: marking.task,
            "removing results\(owner) that nobody has fetched (\(bytes.reduce(0, +)) bytes): "
                + "\(cause), and no other node has room")
    }
}
