import Cluster
import Lock
import Model
import NodeInspection
import ProtocolInspection

/// Checks that each node's status of an array matches the outcomes in the lock, and that stored
/// state is bounded.
extension World {
    /// How long the rows and lock entries of ended chunks may stay once the cluster has settled.
    private static let partLifetime: Duration = .seconds(30)
    /// How many chunks are checked on each change to an array; the final audit checks all.
    private static let comparedChunkCount = 8

    /// Checks what a node shows of an array that has changed.
    func checkView(of job: Job, on machine: Machine) {
        guard let ledger = arrayChecker.ledgers[job.id], let node = machine.node else { return }
        let problem =
            node.hasEnded(job.id)
            ? finalProblem(job.id, ledger, node, chunksMax: World.comparedChunkCount)
            : progressProblem(job.id, ledger, node)
        if let problem { checker.fail("\(machine.name) \(problem) for array \(job.id)", at: now) }
    }

    /// Waits until ended arrays are cleaned up, then checks every chunk's status on every node.
    func auditArrays() {
        let ended = clients.jobs.filter {
            $0.spec.array != nil && checker.outcome(of: $0.id) != nil
        }
        guard checker.violation == nil, !ended.isEmpty else { return }
        demand(within: World.partLifetime * scenario.absenceScale) {
            ended.lazy.compactMap(leftover).first
        }
        for job in ended {
            guard let ledger = arrayChecker.ledgers[job.id] else { continue }
            if checker.isCollected(job.id) { count(.arrayCollected) }
            for machine in machines {
                guard let node = machine.node, node.hasEnded(job.id),
                    let problem = finalProblem(job.id, ledger, node, chunksMax: .max)
                else { continue }
                checker.fail("in the end, \(machine.name) \(problem) for array \(job.id)", at: now)
            }
        }
    }

    // MARK: Views

    /// Checks that a node's counts of array members by state add up, and do not exceed the counts
    /// derived from the lock.
    ///
    /// Until a failed chunk's result has arrived, the node counts all the chunk's members as
    /// failed.
    private func progressProblem(
        _ array: TaskID, _ ledger: ArrayLedger, _ node: RunningNode
    ) -> String? {
        guard let counts = node.task(array)?.array?.counts else { return nil }
        let isTrue =
            counts.values.reduce(0, +) == ledger.spec.indices.count
            && counts[.failed] ?? 0 <= ledger.failedChunkMemberCount
            && [TaskState.complete, .lost].allSatisfy {
                counts[$0] ?? 0 <= ledger.endedCounts[$0] ?? 0
            }
        return isTrue
            ? nil : "counts \(text(counts)), but the lock has \(text(ledger.endedCounts))"
    }

    private func finalProblem(
        _ array: TaskID, _ ledger: ArrayLedger, _ node: RunningNode, chunksMax: Int
    ) -> String? {
        let ledger = ledger.settled(by: arrayChecker.close(of: array)?.reason.cancels)
        let counts = node.task(array)?.array?.counts.filter { $0.value > 0 } ?? [:]
        guard counts == ledger.finalCounts else {
            return "counts \(text(counts)), but the lock has \(text(ledger.finalCounts))"
        }
        let failed = node.ask { $0.members(of: array, in: [.failed, .lost]) }
        guard failed == ledger.failedIndices else {
            return "names the failed members \(failed), but the lock has \(ledger.failedIndices)"
        }
        let ended = node.ask { $0.endedChunks(of: array) }.flatMap { $0 }
        guard ended.filter({ ledger.closes[$0]?.kind != .canceled }) == ledger.finishedChunks else {
            return "lists other ended chunks than the lock has closed"
        }
        for number in ended.suffix(chunksMax) {
            let status = node.ask { $0.chunk(ChunkID(array: array, number: number)) }
            let close = ledger.closes[number]
            if status?.state != close?.kind.shownState
                || status?.outputs.committed != close?.storedOutputs
            {
                return "shows another result of chunk \(number) than the lock has"
            }
        }
        return nil
    }

    private func text(_ counts: [TaskState: Int]) -> String {
        let parts = TaskState.allCases.compactMap { state in counts[state].map { "\($0) \(state)" }
        }
        return "[\(parts.joined(separator: ", "))]"
    }

    // MARK: Bounds

    /// Whether a chunk's row must stay: it has a checkpoint and an earlier attempt's files.
    private func keepsEarlierFiles(_ chunk: TaskID) -> Bool {
        machines.contains { machine in
            guard machine.disk[.task, chunk.value.bytes] != nil, let row = machine.node?.task(chunk)
            else { return false }
            return row.checkpoint != nil
                && row.attempts.dropLast().contains { $0.outputs.files != nil }
        }
    }

    /// Records a closed chunk that may have left a kept folder on a node.
    ///
    /// The chunk's row may stay in the table even after that folder's files are stored, since
    /// nothing else refers to those files.
    func noteFolderRow(of chunk: TaskID, on machine: Machine) {
        guard arrayChecker.close(of: chunk) != nil, mayKeepFolder(chunk, on: machine) else {
            return
        }
        arrayChecker.withFolderRows.insert(chunk)
    }

    private func mayKeepFolder(_ chunk: TaskID) -> Bool {
        machines.contains { machine in
            machine.disk[.task, chunk.value.bytes] != nil
                && (arrayChecker.withFolderRows.contains(chunk)
                    || mayKeepFolder(chunk, on: machine))
        }
    }

    private func mayKeepFolder(_ chunk: TaskID, on machine: Machine) -> Bool {
        guard let row = machine.node?.task(chunk), row.spec.chunk != nil, row.spec.files != nil,
            row.state.isTerminal
        else { return false }
        return row.outputs.failure != nil || row.attempts.contains { $0.folder != nil }
            || row.attempts.contains {
                $0.started != nil && $0.phase <= .lost && $0.outputs.files == nil
            }
    }

    /// Describes any state of an ended array that a node or the lock still holds, but should have
    /// dropped.
    private func leftover(of job: Job) -> String? {
        guard let ledger = arrayChecker.ledgers[job.id] else { return nil }
        let parts = arrayChecker.parts(of: job.id)
        let origin = parts.birth(ofChunk: 0).origin
        let isCollected = checker.isCollected(job.id)
        // The row of a failed or lost chunk is kept until its array is collected.
        let staying = ledger.closes.filter { number, outcome in
            !isCollected
                && ([.failed, .lost].contains(outcome.kind)
                    || keepsEarlierFiles(parts.id(ofChunk: number))
                    || mayKeepFolder(parts.id(ofChunk: number)))
        }.map(\.key)
        let going = ledger.closes.keys.filter { !staying.contains($0) }.sorted()
        let pages = isCollected ? Set(going.map { $0 / ResultPage.chunkCount }).sorted() : []
        let rows = going.map(parts.id(ofChunk:)) + pages.map(parts.id(ofPage:))
        for machine in machines {
            guard let node = machine.node else { continue }
            if let row = rows.first(where: { machine.disk[.task, $0.value.bytes] != nil }) {
                return "\(machine.name) keeps the part \(row) of array \(job.id)"
            }
            let intervalCount = node.collectedBirths(of: origin).count
            if intervalCount > staying.count + 1 {
                return
                    "\(machine.name) keeps \(intervalCount) intervals of births of array \(job.id)"
            }
            guard machine.isLeader, machine.instanceOfLeaderNews == machine.instance else {
                continue
            }
            let entries = node.lockReplica.births.filter { $0.origin == origin }
            if entries.contains(where: { !staying.contains(Int($0.sequence) - 1) }) {
                return "the lock keeps \(entries.count) entries of array \(job.id)"
            }
        }
        return nil
    }
}
