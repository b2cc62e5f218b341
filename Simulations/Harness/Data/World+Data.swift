import Cluster
import Model
import NodeInspection

/// Simulated users who upload and remove data sets, and the invariants of data sets.
extension World {
    /// Decides whether the run has data sets.
    func planData() {
        data.isOn = data.random.happens(scenario.dataChance)
        if data.isOn { queue.insert(.client(.changeData), at: now) }
    }

    /// Uploads or removes a data set at random.
    ///
    /// In the liveness phase it only uploads the data set that tasks mount, if no node knows it.
    func changeData() {
        let pause = data.random.duration(upTo: .seconds(4) * scenario.absenceScale)
        queue.insert(.client(.changeData), at: now + pause.nanoseconds)
        let present = machines.filter { !absentees.contains($0.index) }
        let asked = present[data.random.index(below: present.count)]
        guard let node = asked.node, node.isMember, asked.frozenUntil <= now else { return }
        let isKnown = present.contains {
            $0.node?.ask { $0.dataSets.current(DataWorkload.lastingName) } != nil
        }
        guard isKnown else { return put(DataWorkload.lastingName, through: asked) }
        guard isSafetyPhase, data.sent.count < DataWorkload.putCountMax else { return }
        switch data.random.index(below: 5) {
        case 0:
            let removal = DataChange(
                DataWorkload.passingName, .remove(version: nil), by: Self.author)
            ask(asked, .changeData(removal), for: .meddle)
        case 1, 2: put(DataWorkload.passingName, through: asked)
        default: put(DataWorkload.lastingName, through: asked)
        }
    }

    func accepted(_ put: DataWorkload.Put, by machine: Machine) {
        count(.dataPut)
        data.acknowledged[put] = DiskIdentity(
            machine: machine.index, incarnation: machine.incarnation)
        guard isSafetyPhase, data.random.happens(0.7) else { return }
        // Ask for a second copy of the data set. This is sometimes skipped to simulate an
        // interrupted client, in which case background repair must make the copy.
        queue.insert(.client(.copyData(put.tree.digest, machine: machine.index)), at: now)
    }

    /// Waits for the second copy of a data set version, as `data put` does.
    func copyData(_ tree: BlobDigest, on machine: Machine) {
        guard machine.node?.isMember == true else { return }
        ask(machine, .copyTree(tree, ack: .copies(2)), for: .copyData(tree))
    }

    /// Whether a node does not know the tasks' data set.
    func lacksData(_ machine: Machine) -> Bool {
        machine.node?.ask { $0.dataSets.current(DataWorkload.lastingName) } == nil
    }

    // MARK: Checks

    /// Checks that a container's data set is an uploaded version, and is stored on its node.
    func checkData(of spec: TaskSpec, _ id: ContainerID, _ job: Job, on machine: Machine) {
        guard let wanted = job.spec.data.first else { return }
        count(.dataUsed)
        guard let tree = spec.data.first?.tree,
            data.sent.contains(.init(name: wanted.name, tree: tree)),
            machine.blobs.has(tree.digest)
        else { return checker.fail("\(machine.name) created \(id) without its data set", at: now) }
    }

    /// Checks that a node with room leaves a task to others no longer than a fetch would take.
    func checkDataWaits(of machine: Machine) {
        guard data.isOn, !files.isBudgetTight, results.disk == nil, machine.frozenUntil <= now,
            let node = machine.node
        else { return }
        let time = machine.clock.local(at: now)
        guard node.nextDeadline.map({ $0 > time }) == true else { return }
        var waits: [DataWorkload.Wait: Instant] = [:]
        for job in clients.jobs
        where job.spec.array == nil && job.spec.dependencies.isEmpty && !job.spec.data.isEmpty {
            guard node.ask({ $0.waitsForData(of: job.id) }), let task = node.task(job.id)
            else { continue }
            let wait = DataWorkload.Wait(
                instance: machine.instance, task: job.id, attempts: task.attempts.map(\.token))
            let start = data.waits[machine.index]?[wait] ?? time
            waits[wait] = start
            let bytes = (task.spec.uploads + task.spec.dataTrees).map(\.sizeBytes).max() ?? 0
            // A node reviews its waits once a second.
            guard (time - start).seconds > Double(bytes) / World.fetchBytesPerSecond + 1
            else { continue }
            checker.fail(
                "\(machine.name) left \(job.id) to others for longer than a fetch of its data set",
                at: now)
        }
        data.waits[machine.index] = waits
    }

    /// A node's strongest reason to keep a data set version, judged by its own table and catalog.
    func need(ofData tree: BlobDigest, on machine: Machine) -> TreeNeed? {
        let users = clients.jobs.filter { !$0.spec.data.isEmpty }
            .compactMap { machine.node?.task($0.id) }
            .filter { $0.spec.dataTrees.contains { $0.digest == tree } }
        if users.contains(where: { !$0.state.isTerminal }) { return .openInputs }
        if keptData(on: machine).contains(where: { $0.tree.digest == tree }) { return .dataSet }
        return users.isEmpty ? nil : .endedInputs
    }

    /// Checks that a node drops a needed data set version only if two other nodes store it.
    func checkDrop(ofData tree: BlobDigest, by machine: Machine) {
        count(.dataCopyDropped)
        let others = disks.filter { $0 !== machine }
        // Allow the drop if a fault may have destroyed a peer's promised copy, or if a peer knows
        // that the data set version was removed.
        let promised = now - blobTiming.copyTimeMax.nanoseconds
        guard others.count(where: { $0.blobs.has(tree) }) < 2, lastLoss < promised,
            !results.damaged.contains(tree), machine !== duplicateNode,
            others.allSatisfy({ $0.node == nil || !hasRemoved(tree, on: $0) })
        else { return }
        checker.fail(
            "\(machine.name) dropped the data set \(tree.short), which fewer than two other nodes have",
            at: now)
    }

    /// Describes nodes that disagree about the data sets.
    func differingData(among present: [Machine]) -> String? {
        guard data.isOn else { return nil }
        let first = present.first?.node?.ask { $0.dataSets }
        return present.first { $0.node?.ask { $0.dataSets } != first }
            .map { "the data sets of \(present[0].name) and \($0.name) differ" }
    }

    /// Describes a data set version that was acknowledged but is missing from the catalog, or that
    /// is needed but has only one copy.
    var missingData: String? {
        guard data.isOn, let rows = machines.first?.node?.ask({ $0.dataSets.rows }) else {
            return nil
        }
        for put in data.sent {
            guard let disk = data.acknowledged[put], !isAway(disk),
                !machines[disk.machine].isEvicted,
                !rows.contains(where: { $0.name == put.name && $0.tree == put.tree })
            else { continue }
            return "the version \(put.tree.digest.short) of the data set \(put.name) is forgotten"
        }
        counts.files[.dataDisplaced] = rows.count { $0.ending == .displaced }
        guard machines.count > 1, !treeChecker.wasAnyNearlyFull else { return nil }
        return keptData(on: machines[0]).first { version in
            machines.count { $0.blobs.has(version.tree.digest) } == 1
        }.map { "only one node has the version \($0.tree.digest.short) of the data set \($0.name)" }
    }

    // MARK: Helpers

    private static let author = CatalogAuthor(name: "ana", isRestricted: true)

    private func put(_ name: String, through machine: Machine) {
        let isLarge = !files.isBudgetTight && results.disk == nil && data.random.happens(0.3)
        let tree = files.library.tree(
            of: .data(data.sent.count), sizeBytes: isLarge ? DataWorkload.largeSizeBytes : nil)
        guard hasRoom(for: tree, on: machine) else {
            return
        }
        store(tree, on: machine)
        let put = DataWorkload.Put(name: name, tree: tree)
        data.sent.append(put)
        ask(
            machine, .changeData(DataChange(name, .put(tree, samples: []), by: Self.author)),
            for: .putData(put))
    }

    /// The data set versions that a node must keep.
    ///
    /// Just after the node's clock has jumped, replaced versions are omitted, since their expiry
    /// depends on that clock.
    private func keptData(on machine: Machine) -> [DataVersion] {
        let hasReadClock =
            now - (data.lastJumps[machine.index] ?? 0) > Duration.seconds(5).nanoseconds
        let kept = machine.node?.ask { $0.dataSets.kept(at: machine.clock.wall(at: now)) } ?? []
        return kept.filter { $0.ending == nil || hasReadClock }
    }

    private func hasRemoved(_ tree: BlobDigest, on machine: Machine) -> Bool {
        machine.node?.ask {
            $0.dataSets.rows.contains { $0.tree.digest == tree && $0.ending == .removed }
        } == true
    }
}
