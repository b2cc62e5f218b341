package import Gossip
package import Messaging
package import Model

/// Tracks the nodes that run an older release, and refuses features that any of them lacks.
///
/// Otherwise an older node would close and collect tasks that it does not understand. A dead node
/// may return, so it counts until an operator declares it gone (forgets it).
package struct FeatureGate: Sendable {
    /// The first byte of the keys of forgotten members in `DurableSpace.identity`.
    private static let keyPrefix: UInt8 = 16
    /// The key of the stored `floor`, whose value is a position in `floors`, from 1.
    private static let floorKey: [UInt8] = [18]
    private static let floors: [FeatureLevel] = [.release5, .release6, .release7, .release8]
    /// The maximum number of node names listed in a refusal.
    private static let namesMax = 16

    /// This node's feature level.
    private let level: FeatureLevel
    /// The current members (not left or evicted) that lack the newest feature level.
    private var older: [MemberInfo] = []
    /// The highest feature level that every member supports.
    private var commonLevel: FeatureLevel
    /// For each node that an operator declared gone, its incarnation at that time; a higher
    /// incarnation means that the node has returned.
    private var forgotten: [NodeID: UInt64] = [:]
    /// The reachable peers that have `FeatureLevel.files`, in order of IDs.
    private(set) var peers: [NodeID] = []
    /// The lowest feature level with which a node may join.
    ///
    /// A task that needs a newer feature can raise it, and it stays raised after that task is gone.
    package private(set) var floor = FeatureLevel.initial

    /// Restores from disk the nodes that an operator declared gone, and the lowest feature level
    /// with which a node may join.
    package init(level: FeatureLevel, restored: DurableImage) {
        self.level = level
        commonLevel = level
        if let value = restored.value(of: Self.floorKey, in: .identity) {
            // A floor that a later release has stored is at least the highest one known here.
            floor = Self.floors.prefix(max(Int(value.first ?? 1), 1)).last ?? .release5
        }
        for row in restored[.identity] where row.key.first == FeatureGate.keyPrefix {
            guard
                case .forgotten(let node, let incarnation)? = try? BlobMessage(decoding: row.value)
            else { continue }
            forgotten[node] = incarnation
        }
    }

    /// Whether this node has `FeatureLevel.files`, and so exchanges `BlobMessage`s.
    package var isEnabled: Bool { level >= .files }

    /// Whether every member supports a feature level.
    package func isOpen(_ level: FeatureLevel) -> Bool { commonLevel >= level }

    /// The reachable peers that support a feature level; empty if this node itself lacks that
    /// level.
    package func peers(with level: FeatureLevel) -> [NodeID] {
        guard self.level >= level else { return [] }
        let lacking = Set(older.filter { $0.metadata.features < level }.map(\.id))
        return peers.filter { !lacking.contains($0) }
    }

    /// The refusal for a task or `action` that needs a feature level; `nil` if all nodes have it.
    package func refusal(of level: FeatureLevel, to action: String? = nil) -> Refusal? {
        guard !isOpen(level) else { return nil }
        let names = older.filter { $0.metadata.features < level && !isForgotten($0) }
            .map { "\($0.name) (\($0.metadata.release))" }.sorted()
        let feature =
            switch level {
            case .release8...: "tasks that need release 0.8.0"
            case .release7: "tasks that need release 0.7.0"
            case .release6: "tasks that need release 0.6.0"
            case .release5: "tasks that need release 0.5.0"
            case .release4: "tasks that need release 0.4.0"
            case .release3: "tasks that need release 0.3.0"
            case .schedules: "schedules or tasks with a start time"
            case .arrays: "arrays or tasks with dependencies"
            default: "tasks with files"
            }
        let list = NameList(names, shownMax: FeatureGate.namesMax)
        return Refusal(
            .conflict,
            "the cluster can't \(action ?? "run \(feature)") while some nodes have an older "
                + "version: \(list); upgrade them, or run `client nodes forget` for those that are "
                + "gone permanently")
    }

    /// Why the cluster cannot store data sets; `nil` if it can.
    package var refusalOfData: Refusal? { refusal(of: .release6, to: "store data sets") }

    /// Updates the nodes' feature levels, and tells newly reachable peers of forgotten nodes.
    package mutating func update(_ membership: Membership, reachable: [NodeID]) -> [Action] {
        older = membership.members(below: .current).filter {
            $0.state != .left && $0.state != .evicted
        }
        updateCommonLevel()
        guard isEnabled else { return [] }
        let former = peers
        let lacking = Set(older.filter { $0.metadata.features < .files }.map(\.id))
        peers = lacking.isEmpty ? reachable : reachable.filter { !lacking.contains($0) }
        let news = older.filter(isForgotten)
        guard !news.isEmpty else { return [] }
        return Set(peers).subtracting(former).sorted().flatMap { peer in
            news.map {
                Action.send(blobs: .forgotten($0.id, incarnation: $0.incarnation), to: peer)
            }
        }
    }

    /// Raises the feature level required to join, if older nodes would mishandle a task.
    ///
    /// A task with `--on-partition pause` may leave permanent entries in the lock. An older node
    /// would run an updated task as it was submitted, and take a shared GPU for free. It could not
    /// read a remark on a checkpoint's outputs.
    package mutating func note(_ spec: TaskSpec, isUpdated: Bool = false) -> [Action] {
        if spec.checkpointsOutputs { return raiseFloor(to: .release8) }
        if isUpdated || spec.isHeld || spec.firstSince != nil || spec.parallelCeiling != nil
            || spec.resources.gpuMebibytes > 0
        {
            return raiseFloor(to: .release7)
        }
        return spec.onPartition == .pause ? raiseFloor(to: .release5) : []
    }

    /// Raises the feature level required to join if the lock enforces a schedule's `--overlap
    /// forbid`, since older nodes cannot read those claims.
    package mutating func noteForbiddenOverlap() -> [Action] {
        isOpen(.release6) ? raiseFloor(to: .release6) : []
    }

    /// Raises the feature level required to join once a job has gone through the queue with its
    /// files, since an older node would start it without them.
    package mutating func noteRequeuedFiles() -> [Action] { raiseFloor(to: .release8) }

    /// Raises the feature level required to join once an image is not for x86-64, since an older
    /// node cannot read its name.
    package mutating func noteForeignImage() -> [Action] { raiseFloor(to: .release8) }

    private mutating func raiseFloor(to level: FeatureLevel) -> [Action] {
        guard floor < level, let index = Self.floors.firstIndex(of: level) else { return [] }
        floor = level
        return [.persist([.put(.identity, key: Self.floorKey, value: [UInt8(index + 1)])])]
    }

    /// Records and broadcasts an operator's declaration that `node`, which runs an older release,
    /// is gone permanently.
    package mutating func forget(_ node: NodeID) -> [Action] {
        guard isEnabled, let member = older.first(where: { $0.id == node }) else { return [] }
        let message = BlobMessage.forgotten(node, incarnation: member.incarnation)
        return learnForgotten(node, incarnation: member.incarnation)
            + peers.map { .send(blobs: message, to: $0) }
    }

    /// Records a peer's report that an operator declared `node`, which runs an older release, gone
    /// permanently.
    package mutating func learnForgotten(_ node: NodeID, incarnation: UInt64) -> [Action] {
        guard older.contains(where: { $0.id == node }), forgotten[node] ?? 0 < incarnation
        else { return [] }
        forgotten[node] = incarnation
        updateCommonLevel()
        let row = DurableWrite.put(
            .identity, key: [FeatureGate.keyPrefix] + node.value.bytes,
            value: BlobMessage.forgotten(node, incarnation: incarnation).encoded)
        return [.persist([row])]
    }

    private mutating func updateCommonLevel() {
        commonLevel = older.filter { !isForgotten($0) }.map(\.metadata.features).reduce(level, min)
    }

    private func isForgotten(_ member: MemberInfo) -> Bool {
        forgotten[member.id].map { member.incarnation <= $0 } ?? false
    }
}

extension TaskSpec {
    /// The feature level that a node needs to understand the task.
    package var requiredFeatures: FeatureLevel {
        guard !syncsEdits, !checkpointsOutputs else { return .release8 }
        guard architecture == nil, askedArchitecture == nil else { return .release8 }
        guard !isHeld, firstSince == nil, resources.gpuMebibytes == 0 else { return .release7 }
        guard !livesAtHome, homePaths.isEmpty, data.isEmpty else { return .release6 }
        guard onPartition != .pause, grid.isEmpty, !replacesInWords else { return .release5 }
        guard checkpoint?.isSingleFolder != false, !deletesLocally else { return .release4 }
        guard !needsClientProgram, !hasIndexArgument else { return .release4 }
        guard software == nil, schedule?.repeatsAfter == nil, due?.isRepeat != true else {
            return .release3
        }
        guard !isPreemptible, ranks == nil else { return .release3 }
        let takesCheckpoint = dependencies.contains { $0.upload != nil && $0.condition != .success }
        guard checkpoint == nil, !takesCheckpoint else { return .release3 }
        guard options.network != .outbound else { return .release3 }
        guard options.hostname != ContainerOptions.nodeHostname else { return .release3 }
        guard constraints.allSatisfy({ NodeConstraint($0) == nil }) else { return .release3 }
        guard !dependencies.contains(where: { $0.condition == .start || $0.condition == .member })
        else { return .release3 }
        guard scheduleRole == nil, notBefore == nil else { return .schedules }
        guard arrayRole == nil, dependencies.isEmpty else { return .arrays }
        return files == nil ? .initial : .files
    }
}
