import Cluster
import Model

/// Simulates the checkpoint rounds of ranks, and checks that each is a consistent snapshot.
///
/// Ranks save at different paces. If the core skipped a step of a round, it would soon merge
/// folders from different times, and the check would fail.
extension World {
    /// Performs one step of a checkpoint round.
    func storeStep(
        _ request: CheckpointRequest, of id: ContainerID, _ folder: VirtualFolder,
        on machine: Machine
    ) -> CheckpointResult {
        if case .merge(_, let parts) = request.step {
            let started = parts.trees.indices.filter { !parts.unstarted.contains($0) }
            return merge(started.map { parts.trees[$0] }, request, of: id, on: machine)
        }
        guard request.occasion != .periodic || folder.end == nil && folder.stopped == nil,
            let content = folder.content(at: now)
        else { return .notStored(CheckpointFailure(.interrupted)) }
        let save =
            switch content {
            case .restored: 0
            case .saved(let number), .torn(let number): number
            }
        let isWhole = request.occasion != .killed || folder.wasQuiet
        let part = files.library.tree(
            of: .part(id, save: save, isWhole: isWhole), sizeBytes: checkpointSizeBytes)
        if case .confirm = request.step {
            guard part.digest != request.previous else { return .unchanged }
            count(.roundRepeated)
            return .notStored(CheckpointFailure(.busy))
        }
        checkpointLedger.parts[part.digest] = (id, content)
        store(part, on: machine)
        return .stored(part)
    }

    /// Merges the ranks' checkpoint folders as the real runner does, ignoring when each was read.
    private func merge(
        _ parts: [BlobDigest?], _ request: CheckpointRequest, of id: ContainerID,
        on machine: Machine
    ) -> CheckpointResult {
        let isFinal = request.occasion != .periodic
        if parts.count < containers(of: id).count {
            checker.fail("\(machine.name) left out a rank of \(id) that has run", at: now)
        }
        guard parts.allSatisfy({ $0.map(machine.blobs.has) ?? true }) else {
            if isFinal { checkpointLedger.attempts[id]?.wasFinalRefused = true }
            return .notStored(CheckpointFailure(.failed))
        }
        let isDoubtful = parts.contains {
            guard case .part(_, _, true)? = $0.flatMap(files.library.source) else { return true }
            return false
        }
        let number = checkpointLedger.rounds[parts] ?? checkpointLedger.rounds.count + 1
        checkpointLedger.rounds[parts] = number
        let isOneRound = !isDoubtful && wereHeldTogether(parts, in: id)
        let tree = files.library.tree(
            of: .checkpoint(id, save: number, isWhole: isOneRound), sizeBytes: checkpointSizeBytes)
        if isDoubtful {
            guard isFinal else { return .notStored(CheckpointFailure(.interrupted)) }
            return setAside(tree, of: id, on: machine)
        }
        if !isOneRound {
            checker.fail(
                "\(machine.name) merged folders for \(id) that its ranks did not all hold at one time",
                at: now)
        }
        if parts.count > 1 { count(isFinal ? .finalRoundMerged : .roundMerged) }
        if isFinal { checkpointLedger.attempts[id]?.finalRound = tree }
        return tree.digest == request.previous ? .unchanged : keep(tree, on: machine)
    }

    /// The containers of an attempt's ranks whose programs have started, in rank order.
    private func containers(of attempt: ContainerID) -> [ContainerID] {
        (ranks.attempts[attempt]?.roster.entries ?? []).enumerated().map {
            ContainerID(task: RankNames(task: attempt.task).id(of: $0), token: $1.token)
        }.filter { checkpointLedger.attempts[$0]?.folder.started != nil }
    }

    private func wereHeldTogether(_ trees: [BlobDigest?], in attempt: ContainerID) -> Bool {
        let parts = trees.compactMap { $0.flatMap { checkpointLedger.parts[$0] } }
        let folders = parts.compactMap { checkpointLedger.attempts[$0.id]?.folder }
        guard parts.map(\.id) == containers(of: attempt), folders.count == parts.count,
            let time = zip(folders, parts).map({ $0.firstTime(of: $1.content) }).max()
        else { return false }
        return zip(folders, parts).allSatisfy { $0.content(at: time) == $1.content }
    }

    /// Checks that, without faults, ranks that all exited by themselves get a final checkpoint.
    func checkFinalRound(
        of id: ContainerID, _ attempt: CheckpointLedger.Attempt, on machine: Machine
    ) {
        let exits = containers(of: id).map { checkpointLedger.attempts[$0]?.folder.end?.exit?.code }
        guard faults.kinds.isEmpty, attempt.finalRound == nil,
            exits.allSatisfy({ $0 ?? 128 < 128 })
        else { return }
        checker.fail("\(machine.name) reported the end of \(id) without its last save", at: now)
    }
}
