import Gossip
import Lock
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

/// Tests draining and resuming nodes.
@Suite struct DrainTests {
    private let task = FileCluster.task(1)

    @Test func `a drained node has handed over its results, files and leadership`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let (_, id) = try cluster.launch(FileCluster.spec(on: 0), as: task)
        try #require(try cluster.node(0) { $0.lock.isLeader })
        cluster.drain(1, via: 2)
        #expect(cluster.drain(0, via: 2)?.step == .tasks)
        cluster.submit(2, FileCluster.plain(on: 0))
        cluster.submit(3, FileCluster.array(4, on: 0))
        cluster.run(for: .seconds(5))
        #expect(try cluster.node(2) { $0.lock.isLeader })

        cluster.tell(0, .container(id, .exited(ExitStatus(code: 0))))
        #expect(cluster.drain(0, .status)?.step == .results)
        // Choose a tree whose second copy would normally go to node 1, which is also drained and so
        // may be switched off.
        var outputs = AttemptOutputs()
        let peers = try [1, 2].map { try cluster.node($0) { $0.id } }
        let tree = try #require(
            (1...50).map(FileCluster.tree).first {
                Rendezvous.ranked(peers, for: $0.digest) == peers
            })
        outputs.files = tree
        cluster.store(outputs, of: id, on: 0)
        // Continue as soon as the drain completes: the node may be stopped from then on, so its
        // peers must already have everything.
        let polls = (0..<5_000).first { _ in
            cluster.run(for: .milliseconds(2))
            return cluster.drain(0, .status)?.drain?.isComplete == true
        }
        #expect(polls != nil && cluster.holders(of: tree).contains(2))
        #expect(try cluster.node(2) { $0.hasEnded(task) })
        cluster.stop(0)
        cluster.run(for: .seconds(15))
        #expect(try cluster.health(at: 2).isHealthy)
        try cluster.start(0)
        cluster.run(for: .seconds(10))
        #expect(cluster.starts.count == 1)
        #expect(cluster.drain(0, .resume, via: 1) == DrainReport())
        cluster.run(for: .seconds(5))
        #expect(cluster.hasStarted(2) && cluster.starts.count > 2)
    }

    @Test func `the deadline outlives a restart, and spares a task's last attempt`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var (retried, once) = (FileCluster.plain(on: 1), FileCluster.plain(on: 1))
        (retried.restart, once.restart) = (.onFailure(restartsMax: 1), .never)
        let moved = try cluster.launch(retried, as: task).id
        let kept = try cluster.launch(once, as: FileCluster.task(2)).id
        cluster.drain(1, .start(deadline: .seconds(20), reason: "disk"))
        cluster.run(for: .seconds(10))
        try cluster.start(
            1, finding: [moved, kept].map { AdoptedContainer(id: $0, state: .started) })
        cluster.run(for: .seconds(8))
        let repeated = try #require(cluster.drain(1))
        #expect(repeated.drain?.reason == "disk" && repeated.unmovable == [kept.task])
        #expect(!cluster[1].wasTold(moved, .stop(nil)))
        cluster.run(for: .seconds(3))
        #expect(cluster[1].wasTold(moved, .stop(nil)) && !cluster[1].wasTold(kept, .stop(nil)))

        cluster.drain(1, .start(deadline: .zero, isForced: true))
        for id in [moved, kept] {
            cluster.tell(1, .container(id, .exited(ExitStatus(code: 143))))
            cluster.store(AttemptOutputs(), of: id, on: 1)
        }
        cluster.run(for: .seconds(5))
        let lost = try cluster.status(kept.task, at: 0)
        #expect(lost.state == .lost && lost.reason == AttemptReason.nodeDrained)
        // Being moved by the drain did not use up the task's one retry.
        cluster.drain(1, .resume)
        cluster.run(for: .seconds(3))
        try cluster.finish(task, code: 1)
        cluster.run(for: .seconds(10))
        #expect(cluster.starts.count { $0.id.task == task } == 3)
    }

    @Test(arguments: [CheckpointFailure.Cause.noSpace, .tooLarge, .failed, .notCopied])
    func `a task is not stopped until its checkpoint is safe`(cause: CheckpointFailure.Cause) throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        let attempt = try cluster.launch(FileCluster.checkpointing(on: 1), as: task)
        if cause == .notCopied {
            for machine in cluster.machines { machine.storeFailure = "the disk is full" }
        }
        try cluster.answerNext(
            attempt, cause == .notCopied ? .stored(FileCluster.tree(1)) : .notStored(.init(cause)))
        let count = cluster.checkpointRequests(of: attempt).count
        let first = try #require(cluster.drain(1, .start(deadline: .zero)))
        #expect(first.unsaved.map(\.failure.cause) == [cause] && !first.isStalled)
        #expect(cluster.checkpointRequests(of: attempt).count == count + 1)
        cluster.run(for: Drain.saveTimeMax)
        let last = try #require(cluster.drain(1, .status))
        #expect(last.isStalled && last.unsaved.map(\.task) == [task] && last.unmovable == [task])
        #expect(!cluster[1].wasTold(attempt.id, .stop(nil)))
        for machine in cluster.machines { machine.storeFailure = nil }
        try cluster.answer(attempt, .stored(FileCluster.tree(2)))
        #expect(cluster[1].wasTold(attempt.id, .stop(nil)))
        #expect(cluster.drain(1, .status)?.isStalled == false)
    }

    @Test func `a busy folder holds up no drain, and a forced drain loses a checkpoint`() throws {
        for (cause, isForced) in [(CheckpointFailure.Cause.busy, false), (.noSpace, true)] {
            let cluster = try FileCluster(3, isReadable: true)
            let attempt = try cluster.launch(FileCluster.checkpointing(on: 1), as: task)
            try cluster.answerNext(attempt, .notStored(.init(cause)))
            cluster.drain(1, .start(deadline: .zero, isForced: isForced))
            #expect(cluster[1].wasTold(attempt.id, .stop(nil)))
        }
    }

    @Test func `a task is not stopped while no peer could take a copy, though no try has failed`()
        throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        let attempt = try cluster.launch(FileCluster.checkpointing(on: 1), as: task)
        for peer in [0, 2] {
            cluster.tell(peer, .blobs(.usage(usedBytes: 2, budgetBytes: 1)))
            cluster.tell(peer, .housekeeping)
        }
        cluster.run(for: .seconds(2))
        let report = cluster.drain(1, .start(deadline: .zero))
        #expect(report?.unsaved.map(\.failure.cause) == [.notCopied])
        #expect(!cluster[1].wasTold(attempt.id, .stop(nil)))
    }

    @Test func `a node that is down is refused, with the remedy`() throws {
        let cluster = try FileCluster(4, isReadable: true)
        cluster.stop(2)
        let rows: [(target: Int, command: DrainCommand, text: String)] = [
            (2, .start(), "does not answer"), (2, .start(), "start its daemon"),
            (2, .resume, "start its daemon"),
            (1, .start(isForced: true), "needs a deadline"),
            (1, .start(deadline: .seconds(-1)), "between 0 and"),
            (1, .start(reason: String(repeating: "é", count: 101)), "202 bytes"),
        ]
        for row in rows {
            let message = cluster.drainReply(row.target, row.command)?.refusal?.message ?? ""
            #expect(message.contains(row.text), "\(row): \(message)")
            cluster.run(for: .seconds(5))
        }
    }

    @Test func `a repeated command does not undo a later one`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { _, receiver, packet in receiver == 0 && packet.hasPrefix("drain") }
        let first = cluster.ask(0, .drain(try cluster.node(1) { $0.id }, .start()))
        #expect(cluster.drain(1, .status, via: 2)?.drain != nil)
        cluster.drain(1, .resume, via: 2)
        cluster.loses = nil
        cluster.run(for: .seconds(2))
        #expect(cluster.replies[first] != nil && cluster.drain(1, .status)?.drain == nil)
    }

    @Test func `a failed leave keeps the drain, and a drained cluster still cancels`() throws {
        let cluster = try FileCluster(2, isReadable: true)
        for index in 0..<2 { cluster.drain(index) }
        cluster.withholdTable(from: 0)
        cluster.submit(1, FileCluster.plain(), at: 1)
        #expect(cluster.reply(1, .leave)?.refusal != nil)
        cluster.withholdTable(from: nil)
        cluster.run(for: .seconds(5))
        _ = cluster.reply(1, .cancel(task))
        cluster.run(for: .seconds(10))
        #expect(cluster.starts.isEmpty && cluster.state(1) == .canceled)
    }

    @Test func `a lone node does not report that it copies files`() throws {
        let cluster = try FileCluster(1)
        let report = try #require(cluster.drain(0))
        #expect(report.drain?.isComplete == false && report.step == nil)
        cluster.run(for: .seconds(1))
        #expect(cluster.drain(0, .status)?.drain?.isComplete == true)
    }

    @Test func `a drain that the disk refuses changes nothing`() throws {
        var rig = try NodeRig()
        rig.run(for: .seconds(2))
        rig.spaceRefused = .identity
        let request = rig.ask(.drain(rig.node.id, .start()))
        #expect(rig.replies[request]?.refusal?.code == .storage)
        let claim = rig.submit(TaskSpec(command: ["true"]), id: task)
        #expect(claim != nil)
    }

    @Test func `the drain is advertised even if labels fill the metadata`() {
        var drain = NodeDrain(since: WallTime(milliseconds: 1 << 41))
        drain.reason = String(repeating: "é", count: 100)
        for size in 0..<256 {
            let labels = [String(repeating: "a", count: 250), String(repeating: "b", count: size)]
            let plain = NodeMetadata(
                name: "n", version: "1", capacity: .zero, labels: labels, isEligible: true)
            guard plain.isWithinBounds else { continue }
            let advertised = try? NodeMetadata(decoding: plain.advertising(drain).encoded)
            #expect(advertised?.drain != nil && advertised?.isEligible == false, "\(size)")
        }
    }
}
