package import Gossip
package import Messaging
package import Model
package import Table

/// The component that keeps images, data sets and file trees on the nodes that need them.
package struct ContentService: Sendable {
    /// Image names, and where each image is.
    package var images: ImageReplica
    /// The names and versions of data sets.
    package var data: DataReplica
    /// File trees, and where each is.
    package var trees: TreeService
    /// Requests for the files of running tasks.
    package var snapshots: Snapshots
    /// The folders that ended attempts have left here.
    package var folders: FolderKeeper
    /// Queries for the members' store usage.
    package var survey = StoreSurvey()
    /// The reachable peers, in order of their IDs.
    package private(set) var peers: [NodeID] = []

    /// Restores the service from the catalogs and the task table on disk.
    package init(
        _ images: ImageReplica, _ data: DataReplica, _ profile: TimingProfile,
        mutation: NodeMutation?, _ table: TaskTable, counter: QueryCounter
    ) {
        let timing = BlobTiming(profile: profile)
        (self.images, self.data) = (images, data)
        trees = TreeService(
            node: table.node, timing: timing, mutation: mutation, table, counter: counter)
        snapshots = Snapshots(node: table.node, timing: timing)
        folders = FolderKeeper(timing: timing, mutation: mutation)
    }

    /// Decides whether to delete each kept folder that changed, or whose task changed.
    package mutating func reviewFolders(_ table: TaskTable, at now: Instant) -> [Action] {
        folders.review(trees, table, at: now)
    }

    /// Expires data sets, and removes kept folders if the disk needs the room; call it every few seconds.
    package mutating func keepHouse(_ table: TaskTable, wall: WallTime, at now: Instant) -> [Action]
    {
        let room = trees.stored.room
        let isTight = room.disk?.freeBytes ?? .max < room.wantedFreeBytes
        trees.setResultFolderBytes(isTight ? folders.resultBytes(table) : 0)
        return data.keepHouse(wall: wall, at: now)
            + folders.keepHouse(trees.stored.room, table, at: now)
    }

    /// Removes trees, and then kept folders, that can be made again, for tasks that are filling the disk.
    package mutating func makeRoom(on disk: DiskRoom, _ table: TaskTable, at now: Instant)
        -> [Action]
    {
        var room = trees.makeRoom(on: disk, at: now)
        if room.actions.isEmpty {
            let more = folders.makeRoom(for: trees.stored.room.spareExcessBytes, table)
            room = (more.actions, more.mayHaveMore || room.mayHaveMore)
        }
        return room.actions + [.store(.answerRoom(mayHaveMore: room.mayHaveMore))]
    }

    /// Adds a version of a data set, or removes some.
    package mutating func change(
        _ change: DataChange, for request: RequestID, wall: WallTime, at now: Instant
    ) throws(Refusal) -> [Action] {
        if case .put(let tree, _) = change.kind {
            guard trees.stored[tree.digest] != nil else { throw .noSuchTree }
        }
        return try data.change(change, for: request, wall: wall, at: now)
    }

    /// Protects the retained versions of data sets from deletion, and unpins all other versions.
    package mutating func pinData(wall: WallTime, at now: Instant) -> [Action] {
        trees.setDataSets(data.kept(at: wall), at: now)
    }

    /// Carries out a command of the tree service; a data set's copy avoids draining nodes.
    package mutating func handle(
        _ command: TreeService.Command, _ membership: Membership, at now: Instant
    ) -> [Action] {
        guard case .copy(let tree, let owner, let copies, nil) = command,
            trees.index[tree]?.isDataSet == true
        else { return trees.handle(command, at: now) }
        // Repair overlaps with the client's request during a long copy, so both ask the same peer.
        let peer = Rendezvous.ranked(peers, for: membership.id).first {
            membership.member($0)?.metadata.drain == nil
        }
        return trees.handle(.copy(tree, for: owner, copies: copies, preferring: peer), at: now)
    }

    /// The nodes that probably store a tree, with this node first; no peer is queried.
    package func likelyHolders(of tree: BlobDigest, from node: NodeID) -> [NodeID] {
        var holders = trees.stored[tree] == nil ? [] : [node, trees.repair.partner(of: tree)]
        if let origin = trees.index[tree]?.origin {
            let others = (peers + [node]).filter { $0 != origin }
            holders += [origin, Rendezvous.ranked(others, for: origin).first]
        }
        return holders.compactMap { $0 }
    }

    /// Handles an expired timer, unless it is obsolete.
    package mutating func expired(
        _ timer: ContentTimer, _ membership: Membership, _ table: TaskTable, at now: Instant
    )
        -> [Action]
    {
        switch timer {
        case .trees(let timer): trees.expired(timer, table, at: now)
        case .survey(let id): survey.finish(id)
        case .snapshot(let id): snapshots.expired(id, membership, at: now)
        }
    }

    /// Learns which peers are reachable.
    package mutating func peersChanged(_ peers: [NodeID], at now: Instant) -> [Action] {
        self.peers = peers
        return trees.peersChanged(peers, at: now) + data.peersChanged(peers, at: now)
    }

    /// The command to copy a tree to other nodes; throws if too many copies are pending.
    package func copy(_ tree: BlobDigest, for owner: TreeCopies.Owner, copies: Int) throws(Refusal)
        -> TreeService.Command
    {
        guard trees.stored[tree] != nil else { throw .noSuchTree }
        guard !trees.copies.isFull else {
            throw Refusal(.overloaded, "too many uploads are being copied; try again later")
        }
        return .copy(tree, for: owner, copies: copies)
    }

    /// The command to find the nodes that store a tree; throws if too many searches are pending.
    package func locate(_ tree: BlobDigest, for owner: TreeSearches.Owner) throws(Refusal)
        -> TreeService.Command
    {
        try checkSearchCount()
        return .locate(tree, for: owner)
    }

    /// The command to count or list the copies of trees; throws if too many searches are pending.
    package func count(_ digests: [BlobDigest], for owner: TreeSearches.Owner) throws(Refusal)
        -> TreeService.Command
    {
        guard (1...BlobMessage.treesMax).contains(digests.count) else {
            throw Refusal(.invalid, "one search is for 1 to \(BlobMessage.treesMax) trees")
        }
        try checkSearchCount()
        return .count(digests, for: owner)
    }

    private func checkSearchCount() throws(Refusal) {
        guard trees.searches.count < TreeSearches.countMax else {
            throw Refusal(.overloaded, "too many files are being looked for; try again later")
        }
    }
}
