package import Gossip
package import Messaging
package import Model

/// Persists this node's drain state, and applies drain commands one at a time.
///
/// A command is answered once its effect is on disk. The node stops claiming before it writes a
/// drain, and claims again only after it has written a resume, so a crash in between is safe.
package struct DrainStore: Sendable {
    /// The client or peer that waits for a command's reply.
    package enum Asker: Hashable, Sendable {
        case client(RequestID)
        /// A peer, with the number that it gave the command.
        case peer(NodeID, UInt64)
    }

    /// The key of the saved drain state in `DurableSpace.identity`.
    private static let key: [UInt8] = [17]
    /// How many commands may wait for the disk.
    private static let waitingMax = 64
    /// How many drain commands from peers are remembered once applied, so that a late retry of an
    /// old command can't undo a newer command.
    private static let appliedMax = 256

    private let name: String
    private let mutation: NodeMutation?
    /// The drain that is on disk.
    private(set) var saved: NodeDrain?
    /// The write that is under way.
    private var writing: (drain: NodeDrain?, asker: Asker)?
    private var waiting: [(command: DrainCommand, asker: Asker)] = []
    private var applied: [Asker] = []
    /// The clients and peers whose drain commands have finished, but who have not yet been sent a
    /// report.
    private var done: [Asker] = []

    init(_ configuration: some AdminSettings, restored: DurableImage) {
        name = configuration.name
        mutation = configuration.mutation
        saved = mutation.isOn(.forgetsDrain) ? nil : DrainStore.drain(in: restored)
    }

    /// Reads the drain state from disk; a row that cannot be decoded counts as a drain, so that the
    /// node takes no work.
    package static func drain(in image: DurableImage) -> NodeDrain? {
        image.value(of: key, in: .identity).map { (try? NodeDrain(decoding: $0)) ?? NodeDrain() }
    }

    // MARK: Events

    /// Queues a command; `applyNext` carries it out.
    mutating func add(_ command: DrainCommand, for asker: Asker) -> [Action] {
        guard writing?.asker != asker, !waiting.contains(where: { $0.asker == asker }) else {
            return []
        }
        if command == .status || applied.contains(asker) {
            done.append(asker)
        } else if waiting.count < DrainStore.waitingMax {
            waiting.append((command, asker))
        } else {
            let text = "too many drain requests wait for the disk of node \(name); try again later"
            return [asker.refuse(Refusal(.overloaded, text))]
        }
        return []
    }

    /// Starts the write for the next command that changes something.
    mutating func applyNext(wall: WallTime) -> [Action] {
        while writing == nil, !waiting.isEmpty {
            let (command, asker) = waiting.removeFirst()
            let drain = DrainStore.result(of: command, on: saved, wall: wall)
            guard drain == saved else {
                writing = (drain, asker)
                return [.persist([DrainStore.row(drain)], for: .drain)]
            }
            finish(asker)
        }
        return []
    }

    /// Handles the result of writing the drain state to disk; after a failure, the previous state
    /// stays in effect.
    package mutating func written(failure: String?) -> [Action] {
        guard let (drain, asker) = writing.take() else { return [] }
        if let failure {
            let text =
                "node \(name) could not save its drain state: the disk refused the write "
                + "(\(failure)); check the disk of its data directory, or stop its daemon"
            return [.wakeScheduler, asker.refuse(Refusal(.storage, text))]
        }
        saved = drain
        finish(asker)
        return [.wakeScheduler]
    }

    /// Marks the drain complete; if this write is lost, the handover is just checked again.
    mutating func markComplete() -> [Action] {
        saved?.isComplete = true
        return [.persist([DrainStore.row(saved)], for: nil)]
    }

    mutating func takeDone() -> [Asker] {
        defer { done = [] }
        return done
    }

    // MARK: Queries

    /// Whether the node must not claim tasks.
    var stopsClaims: Bool { saved != nil || writing?.drain != nil }

    /// Whether no command is under way.
    var isIdle: Bool { writing == nil && waiting.isEmpty && done.isEmpty }

    var isWriting: Bool { writing != nil }

    // MARK: Rules

    private mutating func finish(_ asker: Asker) {
        done.append(asker)
        if case .peer = asker { applied = applied.suffix(DrainStore.appliedMax - 1) + [asker] }
    }

    private static func result(of command: DrainCommand, on old: NodeDrain?, wall: WallTime)
        -> NodeDrain?
    {
        guard case .start(let deadline, let isForced, let reason) = command else { return nil }
        var drain = old ?? NodeDrain(since: wall)
        if let deadline { (drain.deadline, drain.isForced) = (wall + deadline, isForced) }
        if let reason { drain.reason = reason }
        return drain
    }

    private static func row(_ drain: NodeDrain?) -> DurableWrite {
        drain.map { .put(.identity, key: key, value: $0.encoded) } ?? .delete(.identity, key: key)
    }
}

extension DrainStore.Asker {
    func answer(_ report: DrainReport) -> Action {
        switch self {
        case .client(let request): return .reply(request, .drain(report))
        case .peer(let node, let number):
            return .send(drain: .report(number, report), to: node)
        }
    }

    func refuse(_ refusal: Refusal) -> Action {
        switch self {
        case .client(let request): .refuse(request, refusal)
        case .peer(let node, let number): .send(drain: .refusal(number, refusal), to: node)
        }
    }
}

extension NodeMetadata {
    /// A copy of this metadata that announces `drain`; optional details are dropped until it fits
    /// the size limit.
    ///
    /// Clearing `isEligible` frees enough bytes for a drain without any details.
    package func advertising(_ drain: NodeDrain?) -> NodeMetadata {
        guard let drain else { return self }
        var metadata = self
        (metadata.isEligible, metadata.drain) = (false, drain)
        if !metadata.isWithinBounds { metadata.report?.options = nil }
        if !metadata.isWithinBounds { metadata.report?.grants = nil }
        while !metadata.isWithinBounds, metadata.drain?.reason.popLast() != nil {}
        if !metadata.isWithinBounds { metadata.drain?.since = nil }
        if !metadata.isWithinBounds { metadata.drain?.deadline = nil }
        if !metadata.isWithinBounds { metadata.profile = nil }
        if !metadata.isWithinBounds { metadata.report = nil }
        if !metadata.isWithinBounds { metadata.drain = nil }
        return metadata
    }
}
