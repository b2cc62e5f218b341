import CRDT
import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Reintroduces known data-loss bugs of other replicated tables one at a time, and checks that each
/// is caught.
@Suite struct TableMutationTests {
    @Test(arguments: TableMutation.allCases)
    func `a known bug is noticed in its schedule, and without it nothing goes wrong`(
        bug: TableMutation
    ) {
        var sound = TableBench(seed: 9, count: 2, retention: .seconds(10))
        #expect(problem(with: bug, in: &sound) == nil)
        var broken = TableBench(seed: 9, count: 2, retention: .seconds(10), mutation: bug)
        #expect(problem(with: bug, in: &broken) != nil, "\(bug) goes unnoticed")
    }

    private func task(_ number: UInt64) -> TaskID { TableBench.task(number) }

    private func problem(with bug: TableMutation, in bench: inout TableBench) -> String? {
        switch bug {
        case .claimsBelowHighest: lostPush(&bench)
        case .readsAbsenceAsRemoval: lostRows(&bench)
        case .forgetsCollected: oldDisk(&bench)
        case .reusesOrigin: emptyDisk(&bench)
        case .mergesWithGaps: lostRow(&bench)
        case .replacesByOlder: lateState(&bench)
        case .dropsOversized: largeTask(&bench)
        case .countsCopiesOnSend: deafPeer(&bench)
        case .collectsUnfoldedChunks: lateFold(&bench)
        case .collectsNeededParents: slowDependent(&bench)
        case .collectsContinuedRun: rareSchedule(&bench)
        case .keepsPartsOfCollectedArrays: endedArray(&bench)
        case .forgetsSkippedRuns: skippedRuns(&bench)
        case .collectsUnfetchedTasks: unfetchedResult(&bench)
        case .asksEveryPeer: lateNode(bench.configuration.mutation)
        case .acknowledgesWaitingBatch: crashAfterAcknowledging(&bench)
        case .advertisesWaitingBatch: waitingChange(&bench)
        }
    }

    private func crashAfterAcknowledging(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.persistAll(0)
        while !bench.packets.isEmpty { bench.deliver(0) }
        bench.restart(1)
        return bench.copies[task(1)] == 1 ? nil : "a copy is counted that a crash has lost"
    }

    private func waitingChange(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.settle(rounds: 2)
        let stored = bench.replicas[1].table.digest.context
        bench.attempt(1, token: 1, at: 0)
        while !bench.packets.isEmpty { bench.deliver(0) }
        return bench.replicas[1].table.digest.context == stored ? nil : "memory counts as a disk"
    }

    private func lateNode(_ mutation: TableMutation?) -> String? {
        var run = CatchUpRun(missed: 3_000) { $1.mutation = mutation }
        run.run()
        return run.movedShare <= 1.5 ? nil : "records are sent several times"
    }

    private func unfetchedResult(_ bench: inout TableBench) -> String? {
        bench.end(1, leaving: FileCluster.tree(1))
        bench.settle(rounds: 30)
        return bench.replicas[1].table.record(task(1)) == nil ? "a result is gone" : nil
    }

    private func skippedRuns(_ bench: inout TableBench) -> String? {
        let (names, due) = (RunNames(schedule: task(1)), LocalMinute(1))
        let (id, wall) = (names.id(due: due), WallTime(milliseconds: 0))
        var spec = TaskSpec(command: ["true"])
        spec.scheduleRole = .run(schedule: task(1), number: 1, due: due)
        let run = TaskRecord.Submission(birth: names.birth(1), spec: spec, submitted: wall)
        bench.step(0, .schedule(ScheduleWrite(kind: .run(id, run))))
        bench.step(0, .close(id, RunSkip(.missed, count: 9).outcome, token: nil, wall: wall))
        bench.settle(rounds: 30)
        let last = bench.replicas[1].table.lastCollected(from: names.birth(1))
        return last == 9 ? nil : "a skipped run may start"
    }

    private func rareSchedule(_ bench: inout TableBench) -> String? {
        let wall = WallTime(milliseconds: 0)
        var spec = TaskSpec(command: ["true"])
        (spec.files, spec.isSequence) = (TaskFiles(inputs: nil), true)
        spec.schedule = ScheduleSpec(cron: "@yearly")
        bench.step(0, .submit(spec, id: task(1), wall: wall, wantedCopies: 1))
        spec.scheduleRole = .manualRun(schedule: task(1))
        for id in [task(2), task(3)] {
            bench.step(0, .submit(spec, id: id, wall: wall, wantedCopies: 1))
            bench.step(0, .close(id, TaskOutcome(kind: .complete), token: nil, wall: wall))
            bench.settle(rounds: 30)
        }
        let kept = bench.replicas[1].table.runs(of: task(1)).map(\.id)
        return kept == [task(3)] ? nil : "the next run lacks its files, or an older one stays"
    }

    private func lateFold(_ bench: inout TableBench) -> String? {
        bench.submit(1, chunks: 2)
        bench.run(0)
        bench.settle(rounds: 20)
        bench.fold()
        bench.settle(rounds: 6)
        return bench.keepsResult(of: 0, at: 1) ? nil : "a chunk's result is lost"
    }

    private func slowDependent(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.submit(2, after: [1])
        bench.close(1, at: 0)
        bench.settle(rounds: 30)
        return bench.replicas[1].table.record(task(1)) != nil ? nil : "a needed parent is gone"
    }

    private func endedArray(_ bench: inout TableBench) -> String? {
        bench.submit(1, chunks: 1)
        bench.run(0, as: .failed)
        bench.fold()
        bench.close(1, at: 0)
        bench.settle(rounds: 30)
        return bench.replicas.allSatisfy(\.table.records.isEmpty)
            ? nil : "parts outlive their array"
    }

    /// The first of two changes is lost on the way, so the receiver's causal context must not
    /// include it.
    private func lostPush(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.persistAll(0)
        bench.packets = []
        bench.now = bench.now + .milliseconds(10)
        bench.submit(2, at: 0)
        bench.persistAll(0)
        while !bench.packets.isEmpty { bench.deliver(0) }
        bench.persistAll(1)
        let lost = Dot(origin: bench.replicas[0].table.issuer.origin, sequence: 1)
        let isClaimed = bench.replicas[1].table.writes.context.contains(lost)
        guard bench.replicas[1].table.record(task(2)) != nil else { return "nothing has arrived" }
        return isClaimed ? "a change is claimed that was lost" : nil
    }

    /// A disk loses its task rows, but keeps the causal context that lists them.
    private func lostRows(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.settle(rounds: 3)
        bench.disks[1][.task] = [:]
        bench.restart(1)
        // Make the damaged replica the one that sends its context.
        let digest = TableMessage.digest(bench.replicas[0].table.digest)
        bench.step(1, .received(digest.encoded, from: TableBench.id(0)))
        bench.settle(rounds: 40)
        let isThere = bench.replicas.allSatisfy { $0.table.record(task(1)) != nil }
        return isThere ? nil : "a task is lost"
    }

    private func oldDisk(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.settle(rounds: 3)
        let old = bench.disks[1]
        bench.close(1, at: 0)
        bench.settle(rounds: 40)
        bench.disks[1] = old
        bench.restart(1)
        bench.settle(rounds: 4)
        let isGone = bench.replicas.allSatisfy { $0.table.record(task(1)) == nil }
        return isGone ? nil : "a collected task is back"
    }

    /// A node that lost its disk accepts a task before it has synced with any peer.
    private func emptyDisk(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.settle(rounds: 3)
        bench.disks[0] = [:]
        bench.restart(0)
        bench.submit(2, at: 0)
        bench.settle(rounds: 3)
        bench.close(1, at: 1)
        bench.settle(rounds: 40)
        for index in 0...1 { bench.restart(index) }
        bench.settle(rounds: 4)
        let isThere = bench.replicas.allSatisfy { $0.table.record(task(2)) != nil }
        return isThere ? nil : "a task is taken for another"
    }

    /// Scenario: the message that creates the row of a task's second attempt is lost, but a later
    /// update of that row arrives.
    private func lostRow(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.attempt(1, token: 4, at: 0)
        bench.settle(rounds: 2)
        bench.attempt(1, token: 5, at: 0)
        bench.persistAll(0)
        bench.packets = []
        bench.now = bench.now + .milliseconds(10)
        guard var row = bench.replicas[0].table.record(task(1))?.latestAttempt else {
            return "no row"
        }
        row.phase = .complete
        row.exit = ExitStatus(code: 0)
        bench.step(0, .writeAttempt(task(1), row))
        while !bench.packets.isEmpty { bench.deliver(0) }
        let first = bench.replicas[1].table.record(task(1))?.attempts.first { $0.token.index == 4 }
        return first?.phase == .running ? nil : "an attempt has another one's end"
    }

    /// An older copy of a whole record arrives after a newer change.
    private func lateState(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.persistAll(0)
        let late = bench.packets
        bench.settle(rounds: 3)
        bench.step(1, .cancel(task(1)))
        bench.persistAll(1)
        bench.packets = []
        for packet in late where packet.to == 1 {
            bench.step(1, .received(packet.bytes, from: packet.from))
        }
        let isCanceled = bench.replicas[1].table.record(task(1))?.isCancelRequested == true
        return isCanceled ? nil : "a wish is forgotten"
    }

    private func largeTask(_ bench: inout TableBench) -> String? {
        let spec = TaskSpec(command: ["run", String(repeating: "x", count: 4_000)])
        bench.step(
            0,
            .submit(spec, id: task(1), wall: WallTime(milliseconds: 1), wantedCopies: 2))
        bench.settle(rounds: 10)
        return bench.replicas[1].table.record(task(1)) != nil
            ? nil : "a large task stays where it is"
    }

    private func deafPeer(_ bench: inout TableBench) -> String? {
        bench.submit(1, at: 0)
        bench.persistAll(0)
        bench.packets = []
        return bench.copies[task(1)] == 1 ? nil : "a copy is counted that nobody has"
    }
}
