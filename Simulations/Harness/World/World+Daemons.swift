import Cluster
import Gossip
import Lock
import Model
import Raft

/// Daemons start, join, stop and crash.
extension World {
    /// Starts the daemon of a machine from what its disk holds.
    func start(_ machine: Machine, bootstrapping: Bool = false) {
        guard machine.node == nil else { return }
        let image = machine.disk.image
        let isNew = image[.identity].isEmpty
        let stored = image[.task].compactMap { Wide128(bytes: $0.key[...]).map { TaskID($0) } }
        checker.found(stored, by: machine.name)
        let origin: NodeOrigin =
            bootstrapping ? .bootstrap(nonce: random.boots.next()) : isNew ? .join : .resume
        var boot = NodeBoot(
            image: image, key: machine.key, bootID: BootID(random.boots.next()),
            seed: random.boots.next(), containers: machine.runtime.adoptable.map(withAge),
            machine: machineID(of: machine), machineBoot: MachineBoot(machine.boots),
            wallTime: machine.clock.wall(at: now))
        boot.isKeyNew = machine.isKeyNew
        devices.damage(&boot.containers)
        machine.isKeyNew = false
        machine.instance += 1
        machine.startedAt = now
        noteOwedTasks(of: machine)
        machine.spinCount = 0
        machine.committedSeen = FencingToken(generation: 0, index: 0)
        trace.note(
            "\(machine.name) starts (\(origin), boot \(boot.bootID), "
                + "\(boot.containers.count) containers)", at: now)
        do throws(Refusal) {
            machine.node = RunningNode(
                try Node(
                    boot: boot, configuration: configuration(of: machine), origin: origin,
                    at: machine.clock.local(at: now)))
        } catch {
            // Failing to start is correct if the node's key is evicted. A duplicate is then stopped
            // for good; any other machine rejoins later as a new node.
            guard !evicted.contains(machine.key.id) else {
                if machine === duplicateNode { end(machine) }
                return
            }
            return checker.fail("\(machine.name) failed to start: \(error.message)", at: now)
        }
        queue.insert(.report(machine.index, instance: machine.instance), at: now)
        openBlobs(of: machine)
        checkpointLedger.restarted(machine.index) { machine.node?.task($0)?.checkpoint }
        if isNew, !bootstrapping {
            queue.insert(.join(machine.index, instance: machine.instance), at: now)
        }
    }

    private func configuration(of machine: Machine) -> NodeConfiguration {
        var configuration = NodeConfiguration(
            name: nodeName(of: machine), advertise: machine.address,
            capacity: scenario.capacity(of: machine.index))
        chooseAddress(in: &configuration, for: machine)
        devices.equip(&configuration)
        sharing.equip(&configuration)
        if scenario.hasBadMachines { configuration.volumesAllowed = [MachineWorkload.folder] }
        configuration.canPause = pauses.hasFreezer(machine)
        configuration.allowsHostNetwork = ranks.isOn || scenario.allowsHostNetwork
        machine.offer = (configuration.capacity.counts, configuration.devices)
        configuration.architecture = software.architecture(of: machine.index)
        configuration.profile = scenario.profile
        if scenario.probeScale > 1 { scaleProbes(in: &configuration) }
        configuration.policy = scenario.policy
        configuration.sliceSize = scenario.sliceSize
        configuration.retention = clients.retention
        configuration.history.awaitedRetention = clients.retention * ResultWorkload.retentionFactor
        if let cap = clients.historyCap {
            configuration.history.countMax = cap.countMax
            configuration.history.keptAtLeast = cap.keptAtLeast
        }
        configuration.version = version(of: machine)
        if machine.isNewer { configuration.newerFields = World.newerFields }
        scenario.mutation?.apply(to: &configuration)
        configuration.signatures = scenario.scheme
        return configuration
    }

    /// Lengthens the intervals of probes, lease renewals and leader quiescence.
    private func scaleProbes(in configuration: inout NodeConfiguration) {
        let (lock, scale) = (configuration.lock, scenario.probeScale)
        configuration.probeScale = scale
        configuration.lock.leaseLength *= scale
        configuration.lock.leaseLengthWithFewVoters = max(
            lock.leaseLengthWithFewVoters, lock.leaseLength * scale)
        configuration.lock.raft.quiescenceInterval = min(
            lock.raft.quiescenceInterval * scale, RaftMessage.quiescenceMax)
    }

    /// A machine's ID; each duplicate gets one that was never used before.
    private func machineID(of machine: Machine) -> MachineID {
        let isCopy = machine.index >= machines.count
        return MachineID(UInt64(machine.index) + 1 + (isCopy ? UInt64(machine.incarnation) : 0))
    }

    /// A machine's node name; a duplicate has its original's name.
    private func nodeName(of machine: Machine) -> String {
        machines.first { $0.key.id == machine.key.id }?.name ?? machine.name
    }

    /// The extra fields that the next version writes into records.
    private static let newerFields = Array("of the next version".utf8)

    /// Whether an encoded record contains `newerFields`.
    static func holdsNewerFields(_ bytes: [UInt8]) -> Bool {
        let count = newerFields.count
        guard bytes.count >= count else { return false }
        return (0...(bytes.count - count)).contains { start in
            bytes[start..<(start + count)].elementsEqual(newerFields)
        }
    }

    // MARK: Joining

    /// Asks a member for a join token; the reply is handled by `join(_:with:by:)`.
    func join(_ machine: Machine) {
        guard let node = machine.node, !node.isMember else { return }
        queue.insert(
            .join(machine.index, instance: machine.instance),
            at: now + World.joinRetryInterval.nanoseconds)
        // While a minority is kept cut off, choose a sponsor on the joiner's side of the partition.
        let members = machines.filter {
            $0.node?.isMember == true && $0.frozenUntil <= now
                && absentees.contains($0.index) == absentees.contains(machine.index)
        }
        guard !members.isEmpty else { return }
        // Pick the sponsor among the low-numbered machines, which have likely finished joining.
        let inviter = members[random.boots.index(below: min(members.count, machine.index + 1))]
        ask(inviter, .issueToken(lifetime: .seconds(3_600)), for: .token(joiner: machine.index))
    }

    /// How long a joiner waits before it asks for another token.
    private static let joinRetryInterval: Duration = .seconds(10)

    /// Makes a machine join with the token that a member has issued.
    func join(_ index: Int, with token: String, by inviter: Machine) {
        ask(place(index), .join(seeds: [inviter.address], token: token), for: .join)
    }

    // MARK: Stopping

    /// Kills a daemon; its containers live on, and some of its last writes may be on disk.
    func crash(_ machine: Machine) {
        guard machine.node != nil else { return }
        checkStored(on: machine)
        let survivors = random.crashes.index(below: machine.disk.unsyncedCount + 1)
        trace.note(
            "\(machine.name) crashes; \(survivors) of \(machine.disk.unsyncedCount) "
                + "writes survive", at: now)
        machine.node = nil
        machine.instance += 1
        machine.wakeAt = .max
        machine.frozenUntil = 0
        machine.answersDue = 0
        machine.disk.crash(survivors: survivors)
        machine.runtime.daemonCrashed()
        flushStreams(of: machine)
        clients.lost(machine)
    }

    /// Stops a machine and all that runs on it, and resets its monotonic clock.
    func reboot(_ machine: Machine) {
        crash(machine)
        for id in machine.runtime.machineCrashed() { liveEnded(id, nil, on: machine) }
        machine.boots += 1
        (machine.guardian, machine.pauser) = (VirtualGuard(), VirtualGuard())
        machine.clock.offset = 1_000_000_000_000 + Int64(random.crashes.next() >> 30) - now
    }

    /// Starts a daemon again after a while.
    func restart(_ machine: Machine, after delay: Int64) {
        queue.insert(.start(machine.index, instance: machine.instance), at: now + delay)
    }
}
