import Cluster
import Model
import NodeInspection

/// Final checks of the stored trees, once the cluster has settled.
extension World {
    /// Extra time that the audit allows for fetches and clock drift.
    private static let slack: Duration = .seconds(15)

    /// Checks that each needed tree gets two copies and can be read through any node, and that
    /// unneeded trees are dropped.
    func auditFiles() {
        guard checker.violation == nil else { return }
        let repairTime = blobTiming.auditInterval + blobTiming.repairDelay + World.slack
        demand(within: repairTime) { missingCopy ?? missingData ?? untoldRemoval ?? untoldFolder }
        auditStart = now
        for job in clients.jobs where job.leavesTrees && !checker.isCollected(job.id) {
            readResults(of: job, on: machines[files.random.index(below: machines.count)])
            for tree in neededTrees(of: job) where holderCount(of: tree) > 1 { count(.treeAudited) }
        }
        checkAnswers()
        guard files.awaitsCleanup else { return }
        var keptTime = isCollecting ? clients.shortestKeeping : .zero
        // Allow extra time, because collecting a task restarts the grace period of its trees.
        if blobTiming.unnamedGrace >= clients.retention { keptTime = clients.retention }
        demand(
            within: keptTime * (1 + ResultWorkload.retentionFactor) + blobTiming.unnamedGrace
                + repairTime
        ) {
            excessHistory ?? unneededTree
        }
    }

    /// Runs the simulation until `problem` returns `nil`; after `limit`, fails the run with the
    /// text that `problem` returns.
    func demand(within limit: Duration, _ problem: () -> String?) {
        let end = now + limit.nanoseconds
        while checker.violation == nil, let left = problem() {
            guard now < end else { return checker.fail("after the faults, \(left)", at: now) }
            run(until: min(end, now + 1_000_000_000))
        }
    }

    /// Describes a needed tree that is on only one node, if any.
    private var missingCopy: String? {
        // Skip the check if any node may have evicted trees, since those are not copied again.
        guard machines.count > 1, !treeChecker.wasAnyNearlyFull else { return nil }
        for job in clients.jobs where job.leavesTrees && !isExcused(job) {
            for tree in neededTrees(of: job) + keptCheckpoints(of: job)
            where holderCount(of: tree) == 1 {
                return "only one node has the tree \(tree.short), which task \(job.id) needs"
            }
        }
        return nil
    }

    /// Describes a tree that a node keeps although no task in its table needs it.
    private var unneededTree: String? {
        for machine in machines {
            let named = Set(machine.node?.ask { $0.namedTrees } ?? [])
            for tree in machine.blobs.inventory where need(of: tree.digest, on: machine) == nil {
                // Allow a tree that an uncollected task refers to, such as a superseded attempt's
                // log.
                if named.contains(tree.digest), isOfKeptTask(tree.digest, on: machine) { continue }
                return
                    "\(machine.name) still has the tree \(tree.digest.short), which no task needs"
            }
        }
        return nil
    }

    /// Describes a node that keeps more ended tasks than the history limit allows, if any.
    private var excessHistory: String? {
        guard let countMax = clients.historyCap?.countMax else { return nil }
        for machine in machines {
            let count = clients.jobs.count {
                machine.node?.hasEnded($0.id) == true
                    && machine.node?.task($0.id)?.keeping.summary.tally.isAwaited != true
                    && openDependents(of: $0.id, on: machine).isEmpty
                    && retries(of: $0.id, on: machine).isEmpty
            }
            guard count > countMax else { continue }
            return "\(machine.name) keeps \(count) ended tasks; the limit is \(countMax)"
        }
        return nil
    }

    private func isOfKeptTask(_ tree: BlobDigest, on machine: Machine) -> Bool {
        switch files.library.source(of: tree) {
        case .outputs(let id), .marks(let id), .log(let id), .checkpoint(let id, _, _):
            machine.node?.task(job(owning: id.task)?.id ?? id.task) != nil
        case .inputs, .software, .data, .snapshot, .part, nil: false
        }
    }

    private func holderCount(of tree: BlobDigest) -> Int { machines.count { $0.blobs.has(tree) } }
}
