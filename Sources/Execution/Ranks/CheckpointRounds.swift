import Content
import Gossip
import Messaging
import Model
import Table

/// Coordinates the checkpoints of multi-node tasks, on rank 0's node.
///
/// In a round every rank reads its checkpoint folder, and then confirms that the folder is
/// unchanged, so the parts form a consistent snapshot. Rank 0 then fetches and merges the parts.
/// For an ended rank it uses the part recorded in the rank's attempt row
/// (`Docs/Internals/Decisions/0087`).
struct CheckpointRounds: Sendable {
    /// The node state that checkpoint rounds read.
    struct Context {
        let ranks: RankContext
        let supervisor: ContainerSupervisor
        let now: Instant
    }

    private enum Step: Equatable, Sendable {
        case reading
        case confirming
        case fetching(Set<BlobDigest>)
        case merging
    }

    private struct Round: Sendable {
        let request: CheckpointRequest
        /// The ranks that contribute a part of the checkpoint, starting with rank 0.
        let entries: [Roster.Entry]
        let hasLauncher: Bool
        /// The deadline for retrying a checkpoint round in which a rank's folder changed while
        /// being read.
        let end: Instant
        var step = Step.reading
        var number: UInt64
        var parts: [FileTree?]
        var unstarted: Set<Int> = []
        /// The ranks that have yet to answer in the checkpoint round's current step.
        var open: Set<Int>

        var isFinal: Bool { request.occasion != .periodic }
    }

    private static let repeatInterval: Duration = .milliseconds(500)

    private let mutation: NodeMutation?
    private var counter: QueryCounter
    private var rounds: [ContainerID: Round] = [:]
    /// The last fetched parts, kept so that the next round fetches only changes.
    private var fetched: [ContainerID: [BlobDigest]] = [:]

    init(counter: QueryCounter, mutation: NodeMutation?) {
        self.counter = counter
        self.mutation = mutation
    }

    // MARK: Events

    /// Begins a checkpoint round, replacing any in progress; ends with `CheckpointCommand.stored`.
    mutating func start(_ id: ContainerID, _ request: CheckpointRequest, _ context: Context)
        -> [Action]
    {
        let task = context.ranks.table.record(id.task)
        guard let roster = task?.roster, roster.token == id.token, !roster.entries.isEmpty else {
            rounds[id] = nil
            return [.checkpoints(.stored(id, request, .notStored(CheckpointFailure(.interrupted))))]
        }
        let number = counter.next()
        rounds[id] = Round(
            request: request, entries: roster.entries,
            hasLauncher: task?.spec.ranks?.hasLauncher == true,
            end: context.now + request.spec.interval, number: number,
            parts: roster.entries.map { _ in nil }, open: Set(roster.entries.indices))
        return poll(id, round: number, context)
    }

    /// Repeats a checkpoint round's request to the ranks that have not answered.
    mutating func poll(_ id: ContainerID, round number: UInt64, _ context: Context) -> [Action] {
        guard let round = rounds[id], round.number == number, !round.open.isEmpty else { return [] }
        let timer = Action.timer(
            .checkpoints(.round(id, number)), due: context.now + Self.repeatInterval)
        return [timer] + ask(id, context)
    }

    /// Handles a rank's answer in a checkpoint round.
    mutating func answered(_ answer: PartAnswer, _ context: Context) -> [Action] {
        guard let (id, round) = rounds.first(where: { $0.value.number == answer.query.round }),
            let rank = round.entries.firstIndex(where: {
                $0.token == answer.query.container.token
            }), round.open.contains(rank), answer.query == query(of: rank, in: round, id)
        else { return [] }
        switch answer.result {
        case .success(let part):
            rounds[id]?.parts[rank] = part
            rounds[id]?.open.remove(rank)
            return advance(id, context)
        case .failure(let failure):
            guard round.step == .confirming, failure.cause == .busy, context.now < round.end
            else { return finish(id, .notStored(failure.naming(rank, in: round.entries))) }
            return repeatRound(id, context)
        }
    }

    /// Handles a rank's part that has arrived on this node.
    mutating func arrived(_ tree: BlobDigest) -> [Action] {
        awaiting(tree).flatMap { id -> [Action] in
            guard case .fetching(let trees)? = rounds[id]?.step else { return [] }
            rounds[id]?.step = .fetching(trees.subtracting([tree]))
            return trees.count == 1 ? merge(id) : []
        }
    }

    /// Fails the checkpoint rounds that need `tree`, because no node can supply it.
    mutating func unavailable(_ tree: BlobDigest, cause: String) -> [Action] {
        let failure = CheckpointFailure(.failed, detail: "a rank's part was not fetched: \(cause)")
        return awaiting(tree).flatMap { finish($0, .notStored(failure)) }
    }

    /// Handles the blob store's result of merging the ranks' checkpoint parts.
    mutating func merged(_ id: ContainerID, round number: UInt64, _ result: CheckpointResult)
        -> [Action]
    {
        rounds[id]?.number == number ? finish(id, result) : []
    }

    /// Releases the rounds and parts of ended attempts.
    mutating func keepHouse(isHeld: (ContainerID) -> Bool) -> [Action] {
        rounds = rounds.filter { isHeld($0.key) }
        return fetched.keys.filter { !isHeld($0) }.sorted().flatMap { id in
            (fetched.removeValue(forKey: id) ?? []).map { .trees(.supersede($0)) }
        }
    }

    // MARK: Steps

    private func query(of rank: Int, in round: Round, _ id: ContainerID) -> PartQuery {
        let container = ContainerID(
            task: RankNames(task: id.task).id(of: rank), token: round.entries[rank].token)
        let part = round.step == .confirming ? round.parts[rank]?.digest : nil
        return PartQuery(round: round.number, container: container, part: part)
    }

    private mutating func ask(_ id: ContainerID, _ context: Context) -> [Action] {
        guard var round = rounds[id] else { return [] }
        var actions: [Action] = []
        for rank in round.open.sorted() {
            let query = query(of: rank, in: round, id)
            guard rank > 0 else {
                let exit = round.isFinal ? nil : context.supervisor[id]?.claim.rank?.exit
                guard exit?.isSuccess != false else {
                    return finish(id, .notStored(CheckpointFailure(.interrupted)))
                }
                let occasion = exit == nil ? round.request.occasion : .exited
                actions.append(.checkpoints(.askOwn(query, occasion)))
                continue
            }
            let record = context.ranks.table.rank(rank, of: id.task)
            let row = record?.row(query.container.token)
            let isOver = record.map { context.ranks.isOver(query.container.token, of: $0) } ?? true
            guard isOver || round.isFinal else {
                actions.append(.send(blobs: .partQuery(query), to: round.entries[rank].node))
                continue
            }
            guard round.isFinal || row?.phase == .complete else {
                return finish(id, .notStored(CheckpointFailure(.interrupted)))
            }
            let part = row?.outputs.checkpoint?.tree
            guard part != nil || round.isFinal else {
                let failure = CheckpointFailure(.failed, detail: "rank \(rank) has left no folder")
                return finish(id, .notStored(failure))
            }
            // Repeat the round if the rank's final checkpoint differs from the one this round read.
            guard round.step == .reading || part == round.parts[rank] else {
                return repeatRound(id, context)
            }
            round.parts[rank] = part
            if row?.isUnstartedRank == true, !mutation.isOn(.takesUnstartedRanksAsLost) {
                round.unstarted.insert(rank)
            }
            round.open.remove(rank)
        }
        rounds[id] = round
        return actions + advance(id, context)
    }

    private mutating func advance(_ id: ContainerID, _ context: Context) -> [Action] {
        guard var round = rounds[id], round.open.isEmpty else { return [] }
        if round.step == .reading, !round.isFinal, round.entries.count > 1,
            !mutation.isOn(.skipsRoundConfirmation)
        {
            (round.step, round.open) = (.confirming, Set(round.entries.indices))
            rounds[id] = round
            return ask(id, context)
        }
        let sources = zip(round.parts, round.entries).dropFirst().compactMap { part, entry in
            part.map { (tree: $0.digest, node: entry.node) }
        }
        let trees = sources.map(\.tree)
        let former = fetched.updateValue(trees, forKey: id) ?? []
        rounds[id]?.step = .fetching(Set(trees))
        return sources.flatMap {
            [.trees(.hint($0.tree, holder: $0.node)), .trees(.need($0.tree))]
        }
            + former.filter { !trees.contains($0) }.map { .trees(.supersede($0)) }
            + (trees.isEmpty ? merge(id) : [])
    }

    private mutating func repeatRound(_ id: ContainerID, _ context: Context) -> [Action] {
        guard var round = rounds[id] else { return [] }
        (round.step, round.number) = (.reading, counter.next())
        round.open = Set(round.entries.indices)
        rounds[id] = round
        return poll(id, round: round.number, context)
    }

    private func awaiting(_ tree: BlobDigest) -> [ContainerID] {
        rounds.compactMap { id, round in
            if case .fetching(let trees) = round.step, trees.contains(tree) { id } else { nil }
        }.sorted()
    }

    private mutating func merge(_ id: ContainerID) -> [Action] {
        guard let round = rounds[id] else { return [] }
        invariant(round.open.isEmpty, "ranks \(round.open.sorted()) of \(id) have not answered")
        invariant(round.isFinal || !round.parts.contains(nil), "a periodic round lacks a part")
        rounds[id]?.step = .merging
        var trees = round.parts.map { $0?.digest }
        if mutation.isOn(.mergesWithoutLostRanks) { trees.removeAll { $0 == nil } }
        var request = round.request
        request.step = .merge(
            round: round.number,
            CheckpointRequest.Parts(
                trees, unstarted: round.unstarted, hasLauncher: round.hasLauncher))
        return [.store(.storeCheckpoint(id, request))]
    }

    private mutating func finish(_ id: ContainerID, _ result: CheckpointResult) -> [Action] {
        guard let round = rounds.removeValue(forKey: id) else { return [] }
        return [.checkpoints(.stored(id, round.request, result))]
    }
}

extension CheckpointFailure {
    fileprivate func naming(_ rank: Int, in entries: [Roster.Entry]) -> CheckpointFailure {
        let name = "rank \(rank) on \(entries[rank].name)"
        return CheckpointFailure(cause, detail: detail.isEmpty ? name : "\(name): \(detail)")
    }
}
