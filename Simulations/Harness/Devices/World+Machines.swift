import Gossip
import Cluster
import Model
import NodeInspection

/// Simulates lost mounts, other programs' GPU and CPU load, and machines where array members fail.
struct MachineWorkload {
    /// The machine state reported to one daemon, and that daemon's actions.
    struct Daemon {
        var instance: UInt64 = 0
        var isUnmounted = false
        var busy: Set<Device> = []
        /// The claims granted while the machine's mount and GPU driver were missing.
        var unmountedClaims: Set<ContainerID> = []
        /// For each claim, the GPUs that have been busy ever since its grant.
        var busySinceGrant: [ContainerID: Set<Device>] = [:]
        /// When the daemon created each container of the `sweep` array, which fails on a bad
        /// machine.
        var members: [ContainerID: Int64] = [:]
        /// Whether, at its last claim request, the daemon was required to back off from an array
        /// whose members keep failing on this machine.
        var hadToBackOff = false
        /// The first container of each task that lacked `rareFolder`, and whether the daemon has
        /// given its claim up.
        var lacking: [TaskID: (token: FencingToken, isGivenUp: Bool)] = [:]
        /// When the daemon last gave up one of those claims.
        var lastLack: Int64?
    }

    var random: SeededGenerator
    /// The array whose members fail at once on the first machine, and on any machine's first GPU.
    var sweep: TaskID?
    /// The tasks that may fail, since a node without `rareFolder` knew no peer that could ever run them.
    var strandedTasks: Set<TaskID> = []
    private var daemons: [Int: Daemon] = [:]

    static let folder = "/nfs"
    /// A folder that only the last machine has.
    static let rareFolder = "/nfs/scans"
    /// How the runtime ends a container whose folder is missing; see `reported`.
    static let missingFolder = ContainerEvent.declined("no such folder")
    static let memberCount = 40

    /// Seeds a separate generator, so that the run's other draws are unaffected.
    init(seed: UInt64) { random = SeededGenerator(seed: seed ^ 0x6D61_6368_696E_6573) }

    /// A daemon's faults; a GPU driver fails whenever the mount is missing.
    func faults(of machine: Machine) -> [MachineFault] {
        guard self[machine].isUnmounted else { return [] }
        return [
            MachineFault(.unmounted, MachineWorkload.folder),
            MachineFault(machine.index.isMultiple(of: 2) ? .gpuDriverMismatch : .gpuDriverAwaited),
        ]
    }

    subscript(machine: Machine) -> Daemon {
        get {
            daemons[machine.index].flatMap { $0.instance == machine.instance ? $0 : nil }
                ?? Daemon(instance: machine.instance)
        }
        set { daemons[machine.index] = newValue }
    }
}

extension World {
    /// Plans an array that fails on bad machines, one that always fails, and tasks with a volume.
    func planMachineWork() {
        guard scenario.hasBadMachines else { return }
        for number in 0..<10 {
            let due = now + lab.random.duration(upTo: scenario.safetyPhase * 0.8).nanoseconds
            var spec = TaskSpec(command: number == 1 ? ["exit", "1"] : ["sleep", "1.5"])
            spec.resources = Resources(cpuMillis: 500, memoryBytes: 16 << 20)
            let id = TaskID(at: VirtualClock().wall(at: due), using: &lab.random)
            if number < 2 {
                let array = ArraySpec(
                    indices: MemberIndices(rising: Array(1...UInt32(MachineWorkload.memberCount))))
                spec.array = array
                arrayChecker.add(id, array)
            } else {
                let folder = number < 7 ? MachineWorkload.folder : MachineWorkload.rareFolder
                spec.volumes = [VolumeMount(source: folder, target: "/d", isReadOnly: true)]
            }
            if number == 0 {
                lab.sweep = id
                if !machines[0].offer.devices.isEmpty {
                    spec.resources.counts[ResourceCounts.gpu] = 1
                }
            }
            queue.insert(.client(.submit(clients.add(Job(id: id, spec: spec)))), at: due)
        }
    }

    /// The share of a machine's cores that other programs use now.
    func drawOutsideLoad() -> Double {
        scenario.hasBadMachines && lab.random.happens(0.3) ? lab.random.fraction() : 0
    }

    /// Randomly decides which of a machine's GPUs are busy and whether a mount fails, and notifies
    /// its daemon.
    ///
    /// These faults occur only in the safety phase.
    func changeMachine(_ machine: Machine) {
        guard machine.node != nil, machine.frozenUntil <= now else { return }
        guard scenario.hasBadMachines else {
            if parts.isOn { readGPUs(of: machine, busy: []) }
            return
        }
        let busy = Set(
            machine.offer.devices.filter { _ in isSafetyPhase && lab.random.happens(0.2) })
        lab[machine].busy = busy
        lab[machine].busySinceGrant = lab[machine].busySinceGrant.mapValues(busy.intersection)
            .filter { !$1.isEmpty }
        readGPUs(of: machine, busy: busy)
        let isUnmounted = isSafetyPhase && lab.random.happens(0.3)
        guard isUnmounted != lab[machine].isUnmounted else { return }
        lab[machine].isUnmounted = isUnmounted
        reportFaults(of: machine)
    }

    /// Rewrites a `create` so that one chosen array (`sweep`) fails on the first machine or GPU.
    func spoiling(_ command: ContainerCommand, _ id: ContainerID, on machine: Machine)
        -> ContainerCommand
    {
        if case .create(var spec, _) = command, colleagues.isFirstBroken, machine.index == 0 {
            spec.command = ["exit", "1"]
            return .create(spec, devices: [])
        }
        guard case .create(var spec, let devices) = command, let sweep = lab.sweep,
            spec.chunk?.array == sweep,
            devices.isEmpty ? machine.index == 0 : devices.contains(DeviceWorkload.installed[0])
        else { return command }
        if devices.isEmpty { lab[machine].members[id] = now }
        spec.command = ["exit", "1"]
        return .create(spec, devices: devices)
    }

    /// Whether a machine lacks the folder of a task's volume.
    func lacksFolder(for spec: TaskSpec, on machine: Machine) -> Bool {
        spec.volumes.first?.source == MachineWorkload.rareFolder && machine !== machines.last
            && machine !== duplicateNode
    }

    /// Whether a task needs the folder of a machine that is absent, or may wait for an absent one.
    func awaitsFolder(_ job: Job) -> Bool {
        let holder = machines.count - 1
        return job.spec.volumes.first?.source == MachineWorkload.rareFolder
            && (absentees.contains(holder) || software.foreigner == holder)
    }

    /// The event that the daemon gets for one of the runtime's.
    ///
    /// A missing folder becomes the runner's failure. The checker accepts that as the task's
    /// outcome only if the node may not have seen that the last machine could run the task,
    /// now or after its drain, fault or outage.
    func reported(_ event: ContainerEvent, of id: ContainerID, on machine: Machine)
        -> ContainerEvent
    {
        guard event == MachineWorkload.missingFolder, let holder = machines.last?.key.id else {
            return event
        }
        if machine.frozenUntil > now
            || machine.node?.ask({ $0.counts(on: holder, toRun: id.task) }) == false
        {
            lab.strandedTasks.insert(id.task)
        } else if machine.node?.ask({ $0.expects(holder, toRun: id.task) }) == false {
            count(.volumeAwaited)
        }
        if lab[machine].lacking[id.task] == nil {
            lab[machine].lacking[id.task] = (id.token, false)
        }
        var failure = ContainerFailure(code: 125, message: "the volume does not exist")
        failure.isVolumeMissing = true
        return .failed(failure)
    }

    /// Records that a daemon has given up a task for the first time, for lack of its folder.
    func noteMissingVolume(of task: TaskID, on machine: Machine) {
        guard scenario.hasBadMachines, let (token, isGivenUp) = lab[machine].lacking[task],
            !isGivenUp, machine.node?.ask({ $0.attemptsWithoutVolume(at: task) }) == [token]
        else { return }
        lab[machine].lacking[task] = (token, true)
        lab[machine].lastLack = now
    }

    /// Checks that a node which has just lacked a folder leaves its tasks to the node that has it.
    func checkVolumes(ofClaimsBy machine: Machine) {
        guard scenario.hasBadMachines, !wasCopyAround, let lack = lab[machine].lastLack,
            now - lack < (MissingVolumes.memoryTime * 0.9).nanoseconds, let node = machine.node,
            let holder = machines.last?.key.id
        else { return }
        for claim in node.ask({ $0.askedClaims })
        where claim.spec.map({ lacksFolder(for: $0, on: machine) }) == true
            && node.ask({ $0.expects(holder, toRun: claim.task) })
        {
            checker.fail(
                "\(machine.name) asked for \(claim.task), whose volume it has just lacked", at: now)
        }
    }

    /// Records whether a node must back off from the array whose members keep failing on it,
    /// judging by that node's task table.
    func noteBackoff(of machine: Machine) {
        guard let sweep = lab.sweep, let node = machine.node,
            let first = lab[machine].members.values.min()
        else { return }
        let names = arrayChecker.parts(of: sweep)
        let attempts = (0..<MachineWorkload.memberCount).compactMap {
            node.task(names.id(ofChunk: $0))
        }
        .compactMap { task in
            task.attempts.last.map { (id: ContainerID(task: task.id, token: $0.token), row: $0) }
        }
        let failed = attempts.filter { $0.row.phase == .failed }
        let alive = node.nodes(at: machine.clock.local(at: now)).filter { $0.state == .alive }.map(
            \.id)
        let running = attempts.filter { $0.row.phase == .running }.map(\.row.node)
        lab[machine].hadToBackOff =
            failed.count { lab[machine].members[$0.id] != nil } >= QuickFailures.streakMin
            && now - first < (QuickFailures.backoffMin * 0.8).nanoseconds
            && !running.contains(machine.key.id)
            && running.contains { peer in
                alive.contains(peer) && !failed.contains { $0.row.node == peer }
            }
    }

    /// Checks that a node stops claiming an array that keeps failing there but runs elsewhere.
    func checkBackoff(at id: ContainerID, on machine: Machine) {
        guard scenario.hasBadMachines else { return }
        lab[machine].busySinceGrant[id] = lab[machine].busy
        if lab[machine].isUnmounted { lab[machine].unmountedClaims.insert(id) }
        guard lab[machine].hadToBackOff, arrayChecker.chunk(of: id.task)?.array == lab.sweep,
            machine.node?.task(id.task)?.state.isTerminal != true
        else { return }
        checker.fail(
            "\(machine.name) claimed \(id) after three quick failures, while another node runs the array",
            at: now)
    }

    /// Checks that no task gets an unmounted folder, or a GPU that is busy or lacks its driver.
    func checkMachine(for spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard scenario.hasBadMachines else { return }
        if !spec.volumes.isEmpty, lab[machine].unmountedClaims.contains(id) {
            checker.fail("\(machine.name) created \(id) without its mount", at: now)
        }
        if spec.resources.usesGPU, lab[machine].unmountedClaims.contains(id) {
            checker.fail("\(machine.name) gave \(id) a GPU without its driver", at: now)
        }
        // A part may use what outside programs leave; `checkPart` counts their memory.
        guard spec.resources.gpuMebibytes == 0 else { return }
        if lab[machine].busySinceGrant[id]?.isDisjoint(with: machine.runtime[id]?.devices ?? [])
            == false
        {
            checker.fail("\(machine.name) gave \(id) a GPU that others have filled", at: now)
        }
    }
}
