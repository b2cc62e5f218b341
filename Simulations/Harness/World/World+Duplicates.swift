package import Cluster
import Gossip
package import Model

/// Simulates a duplicate: a second machine that runs from a copy of a node's disk.
///
/// Of the two daemons, the one that has run longer must stay, and the younger one must stop. An
/// operator then cleans up the stopped daemon's machine.
extension World {
    /// The machine with this index; one past the last index gives the duplicate node.
    func place(_ index: Int) -> Machine {
        guard index >= machines.count, let duplicateNode else { return machines[index] }
        return duplicateNode
    }

    /// Whether a duplicate's daemon runs, or is about to.
    var isCopyAround: Bool { duplicateNode?.isEnded == false }

    /// Whether a duplicate runs, or has stopped only recently.
    ///
    /// The packets of a stopped duplicate may still be in flight, and make another daemon stop.
    var wasCopyAround: Bool {
        isCopyAround || duplicateNode?.endedAt.map { now - $0 < World.packetDelayMax } ?? false
    }

    /// The longest packet delay in nanoseconds, including stalled connections.
    private static let packetDelayMax: Int64 = 10_000_000_000

    /// Copies a disk, and starts a daemon with it.
    func clone(_ original: Machine) -> Bool {
        guard machines.count > 2, !isCopyAround, !isAnybodyLeaving,
            duplicateNode?.runtime.isEmpty ?? true,
            original.node?.isMember == true, original.pausedUntil <= now
        else { return false }
        let copy = newMachine(machines.count, random.boots.next())
        copy.key = original.key
        copy.isKeyNew = false
        copy.disk = original.disk.copy
        copy.blobs = original.blobs
        copy.isNewer = original.isNewer
        copy.isOlder = original.isOlder
        copy.instance = (duplicateNode?.instance ?? 0) + 1
        copy.incarnation = (duplicateNode?.incarnation ?? 0) + 1
        // The previous duplicate's disk is lost.
        if duplicateNode != nil { lastLoss = now }
        duplicateNode = copy
        checker.forgets(copy.name)
        trace.note("\(copy.name) has a copy of \(original.name)'s disk", at: now)
        switch random.incidents.index(below: 4) {
        case 0 where original.frozenUntil <= now && mayBeAbsent(original):
            original.frozenUntil = now + span(.milliseconds(20), .seconds(10))
        case 1 where mayBeAbsent(original):
            crash(original)
            restart(original, after: span(.milliseconds(20), .seconds(12)))
        case 2: part(copy, from: original)
        default: break
        }
        restart(copy, after: span(.milliseconds(1), .seconds(2)))
        return true
    }

    /// Partitions a duplicate from its original and from some other machines.
    private func part(_ copy: Machine, from original: Machine) {
        let some = machines.indices.filter { $0 != original.index && random.incidents.happens(0.3) }
        let end = now + span(.milliseconds(100), .seconds(15))
        cut(from: [copy.index], to: some + [original.index], until: end)
        cut(from: some + [original.index], to: [copy.index], until: end)
    }

    /// Puts the duplicate on a random side of a partition.
    func addCopy(to group: inout [Int], or others: inout [Int]) {
        guard isCopyAround, let duplicateNode else { return }
        if random.incidents.happens(0.5) {
            group.append(duplicateNode.index)
        } else {
            others.append(duplicateNode.index)
        }
    }

    /// Handles a daemon that stops itself, and checks that it had a valid cause.
    ///
    /// A daemon may stop if it finds a duplicate of its node, or if it fails to persist its join. A
    /// daemon whose join failed is restarted.
    func stopped(_ machine: Machine, _ reason: String) {
        if reason.contains("the disk refused") {
            crash(machine)
            return restart(machine, after: span(.seconds(1), .seconds(4)))
        }
        guard let duplicateNode, wasCopyAround else {
            return checker.fail(
                "\(machine.name) stopped although no duplicate exists: \(reason)", at: now)
        }
        counts.clonesStopped += 1
        if machine === duplicateNode { return end(duplicateNode) }
        guard machine.key.id == duplicateNode.key.id else {
            return checker.fail(
                "\(machine.name) stopped because of another node's duplicate: \(reason)", at: now)
        }
        // The original daemon stopped because its duplicate had run longer. Simulate the operator's
        // fix: stop the duplicate, and restart the original.
        crash(machine)
        restart(machine, after: span(.seconds(1), .seconds(4)))
        if isCopyAround { end(duplicateNode) }
    }

    /// Stops a duplicate node's daemon for good; its containers run until its lease ends or the
    /// machine is purged.
    func end(_ copy: Machine) {
        noteWaiting(for: copy)
        copy.isEnded = true
        copy.endedAt = now
        crash(copy)
        // Invalidate any scheduled start of the duplicate's daemon.
        copy.instance += 1
        queue.insert(
            .relief(.purge(copy.index, instance: copy.instance)),
            at: now + span(.milliseconds(1), .seconds(10)))
    }

    /// Removes the containers of a stopped duplicate, as an operator would.
    func purge(_ copy: Machine, _ instance: UInt64) {
        guard copy.instance == instance, copy.isEnded else { return }
        for id in copy.runtime.machineCrashed() { liveEnded(id, nil, on: copy) }
        copy.runtime = VirtualRuntime(seed: random.boots.next())
    }

    /// Stops a duplicate whose original stays down, as an operator would.
    func endCopy(of absentees: Set<Int>) {
        guard let duplicateNode, isCopyAround,
            absentees.contains(where: { machines[$0].key.id == duplicateNode.key.id })
        else { return }
        end(duplicateNode)
        purge(duplicateNode, duplicateNode.instance)
    }

    /// Marks the tasks whose claims a stopping duplicate may hold.
    ///
    /// They may wait until an operator has the cluster forget that node, so they need not end.
    private func noteWaiting(for copy: Machine) {
        let members = copy.node?.nodes(at: copy.clock.local(at: now)) ?? []
        let evicted = Set(members.filter { $0.state == .evicted }.map(\.id))
        for (number, job) in clients.jobs.enumerated() where job.spec.onPartition == .wait {
            let mayHold =
                if let node = copy.node {
                    node.task(job.id).map { World.mayHold($0, copy.key.id, evicted: evicted) }
                        ?? false
                } else {
                    copy.disk[.task, job.id.value.bytes] != nil
                }
            if mayHold { clients.jobs[number].mayWaitForCopy = true }
        }
        // If a task may be blocked by the duplicate node's claim, so may its dependents. One pass
        // is enough, since parents precede their dependents.
        for number in clients.jobs.indices
        where clients.jobs[number].spec.dependencies.contains(where: {
            job(of: $0.parent)?.mayWaitForCopy == true
        }) {
            clients.jobs[number].mayWaitForCopy = true
        }
    }

    /// Whether a node may hold a claim on a task, judging by the task's status on that node.
    ///
    /// The lock may have granted a claim that the status does not show yet. This is possible if the
    /// status shows no holder, an evicted holder, or an outcome that the lock has not committed.
    package static func mayHold(_ status: TaskStatus, _ node: NodeID, evicted: Set<NodeID>) -> Bool
    {
        if status.state.isTerminal { return status.isUnconfirmed }
        return status.node.map { $0 == node || evicted.contains($0) } ?? true
    }
}
