import Cluster
import Cron
import Gossip
import Lock
import Model
import NodeInspection

/// A cluster in virtual time: the production core on virtual networks, disks, clocks, containers.
///
/// Single-threaded; events are ordered by (time, sequence), and the seed determines every choice.
/// Like the daemon's driver, the world performs effects and decides nothing.
package final class World {
    enum Event {
        /// A node's deadline is due.
        case wake(Int)
        /// Delivers an event to a node, unless its daemon has restarted since.
        case tell(Int, instance: UInt64, NodeEvent)
        /// A datagram arrives.
        case datagram(Packet, to: Int)
        /// A link's stream may have a frame to deliver.
        case stream(Int)
        /// A stream frame arrives after its sender has crashed.
        case orphan(Packet, to: Int)
        /// A disk has synced.
        case synced(Int, instance: UInt64)
        /// The results of disk writes reach the driver.
        case answered(Int, instance: UInt64, WriteQueue.Answer)
        /// A container takes its next lifecycle step.
        case step(Int, VirtualRuntime.Step)
        /// A blob store operation takes its next step.
        indirect case blobs(Int, instance: UInt64, BlobStep)
        /// The driver's clock and pressure reports are due.
        case report(Int, instance: UInt64)
        /// A daemon starts, unless it has started or stopped since this event was scheduled.
        case start(Int, instance: UInt64)
        /// A daemon without a cluster tries to join.
        case join(Int, instance: UInt64)
        /// The guard's deadline may be due.
        case guardDue(Int)
        /// The deadline of the guard that freezes `pause` containers may be due.
        case pauserDue(Int)
        /// A daemon's runner asks the pause guard which containers it has frozen.
        case findFrozen(Int, instance: UInt64)
        /// A fault is injected.
        case incident
        /// A fault ends.
        case relief(Relief)
        /// A simulated client takes its next step.
        case client(ClientStep)
        /// A machine fault of a study starts or ends.
        case study(StudyStep)
        /// Something happens to a schedule or a wall clock.
        case time(TimeWorkload.Step)
        /// Something happens on a host's own network.
        indirect case hosts(NetworkWorkload.Step)
    }

    /// The run's parameters.
    package let scenario: Scenario
    /// The current or last duplicate: a machine that runs from a copy of another's disk.
    var duplicateNode: Machine?
    /// The run's faults and their severity.
    package internal(set) var faults: Faults
    /// Virtual time in nanoseconds.
    package internal(set) var now: Int64 = 0
    var queue = EventQueue<Event>()
    var machines: [Machine] = []
    var reportedUse = ReportedUseChecker()
    var network: VirtualNetwork
    /// Checks the invariants at every step.
    package internal(set) var checker = Checker()
    var outputChecker: OutputChecker
    var treeChecker = TreeChecker()
    var historyChecker = HistoryChecker()
    var arrayChecker = ArrayChecker()
    var checkpointLedger = CheckpointLedger()
    var clients: Clients
    var devices: DeviceWorkload
    var parts: PartWorkload
    var lab: MachineWorkload
    var hosts: NetworkWorkload
    var sharing: SharingWorkload
    var ranks: RankWorkload
    var pauses: PauseWorkload
    var members: MemberWorkload
    var files: FileWorkload
    var results: ResultWorkload
    var arrays: ArrayWorkload
    var timed: TimeWorkload
    var drains: DrainWorkload
    /// The containers whose programs had already exited when they were told to stop.
    var earlyExits: Set<ContainerID> = []
    var limits: LimitWorkload
    var colleagues: ColleagueWorkload
    var updates: UpdateWorkload
    var requeues: RequeueWorkload
    var messages: MessageWorkload
    var software: SoftwareWorkload
    var data: DataWorkload
    var checkpoints: CheckpointWorkload
    /// The images that tasks may need.
    let library: ImageLibrary
    var namedImages: Set<Int> = []
    /// The hash of all events and effects, and the sink for trace lines.
    package var trace = Trace()
    /// The run's event counters.
    package internal(set) var counts = Counts()
    var random: WorldRandom
    var isSafetyPhase = false
    /// When the safety phase ends.
    var safetyEnd: Int64 = 0
    var lastRequest: UInt64 = 0
    /// Whether the run is a study, which skips the trace and the checks of task statuses.
    var isStudy = false
    /// The measurements for a study.
    var log = StudyLog()
    /// When the measurement of the tasks' costs began.
    var workStart: Int64 = 0
    var costReport: CostReport?
    /// Nodes that were lost with their disk.
    var lostNodes: [NodeID] = []
    /// The last time that a disk was lost or rolled back, or that a node's leave or eviction was
    /// requested.
    var lastWipe: Int64?
    /// When data was last lost through a wiped or rolled-back disk.
    var lastLoss: Int64 = .min
    /// When the faults ended, or the absent machines came back.
    var lastRepair: Int64 = 0
    /// When the final audit began; from then on, every surviving tree must be readable through any
    /// node.
    var auditStart: Int64?
    /// No fault is injected before this time.
    var calmUntil: Int64 = 0
    /// Whether the lock waits for an operator to force a new quorum; no faults occur meanwhile.
    var isQuorumLost = false
    /// The machines that stay down or cut off in the first part of the liveness phase.
    var absentees: Set<Int> = []
    /// The evicted nodes.
    var evicted: Set<NodeID> = []
    /// Every packet that was sent; `nil` unless recording.
    var recorded: [[UInt8]]?
    /// A reusable buffer for the effects of an event.
    private var effects: [NodeEffect] = []

    /// The machines' port for gossip.
    static let port: UInt16 = 7_946
    /// How many overdue deadlines in a row a node may set before it counts as busy-looping.
    private static let spinMax = 1_000

    /// Builds the machines; nothing runs yet.
    package init(_ scenario: Scenario) {
        self.scenario = scenario
        var seeds = SeededGenerator(seed: scenario.seed)
        random = WorldRandom(&seeds)
        let copies = scenario.faultKinds.contains(.clone) ? 1 : 0
        network = VirtualNetwork(count: scenario.nodeCount + copies, seed: seeds.next())
        clients = Clients(seed: seeds.next())
        library = ImageLibrary(seed: scenario.seed)
        lab = MachineWorkload(seed: scenario.seed)
        hosts = NetworkWorkload(seed: scenario.seed)
        devices = DeviceWorkload(seed: scenario.seed)
        parts = PartWorkload(seed: scenario.seed)
        sharing = SharingWorkload(seed: scenario.seed)
        ranks = RankWorkload(seed: scenario.seed)
        pauses = PauseWorkload(seed: scenario.seed)
        members = MemberWorkload(scenario)
        files = FileWorkload(seed: scenario.seed)
        results = ResultWorkload(seed: scenario.seed)
        arrays = ArrayWorkload(seed: scenario.seed)
        timed = TimeWorkload(seed: scenario.seed)
        drains = DrainWorkload(seed: scenario.seed)
        limits = LimitWorkload(seed: scenario.seed)
        colleagues = ColleagueWorkload(seed: scenario.seed)
        updates = UpdateWorkload(scenario)
        requeues = RequeueWorkload(scenario)
        messages = MessageWorkload(seed: scenario.seed)
        software = SoftwareWorkload(seed: scenario.seed)
        data = DataWorkload(seed: scenario.seed)
        checkpoints = CheckpointWorkload(seed: scenario.seed)
        let logStoreWait = BlobTiming(profile: scenario.profile).logStoreWait
        outputChecker = OutputChecker(storeWait: logStoreWait / VirtualClock.rateMax)
        faults = Faults(
            drawnFrom: scenario.faultKinds, isSwarm: scenario.isSwarm, using: &random.incidents)
        for index in 0..<scenario.nodeCount {
            machines.append(newMachine(index, seeds.next()))
        }
    }

    func newMachine(_ index: Int, _ seed: UInt64) -> Machine {
        var own = SeededGenerator(seed: seed)
        let number = index + 1
        let address = PeerAddress(
            ip: [10, UInt8(number >> 16), UInt8(number >> 8 & 255), UInt8(number & 255)],
            port: World.port)
        let drift = faults.driftPartsPerBillionMax
        let clock = VirtualClock(
            offset: Int64(own.next() >> 16),
            driftPartsPerBillion: drift == 0
                ? 0
                : own.nanoseconds(
                    .nanoseconds(-drift), .nanoseconds(drift)),
            wallSkew: own.duration(upTo: faults.wallSkewMax))
        let key = NodeKey(seed: own.bytes(NodeKey.seedSizeBytes), scheme: scenario.scheme)
        return Machine(
            index: index, address: address, key: key, clock: clock,
            runtime: VirtualRuntime(seed: own.next()), driver: scenario.mutation?.driver)
    }

    // MARK: The loop

    /// Handles events until `end`, a violation, or `stop` returning true.
    package func run(until end: Int64, stop: () -> Bool = { false }) {
        while checker.violation == nil, let due = queue.firstTime, due <= end, !stop() {
            guard let (time, event) = queue.popFirst() else { break }
            now = max(now, time)
            counts.events += 1
            handle(event)
        }
        if checker.violation == nil { now = max(now, end) }
    }

    private func handle(_ event: Event) {
        switch event {
        case .wake(let index): wake(place(index))
        case .tell(let index, let instance, var event):
            // If a freeze delayed a clock event, it would carry a stale time. Read the clock again,
            // as the daemon would.
            if case .wallClock = event { event = .wallClock(place(index).clock.wall(at: now)) }
            if place(index).instance == instance { tell(place(index), event) }
        case .datagram(let packet, let target):
            receive(packet, by: place(target), via: .datagram)
        case .stream(let link): look(at: link)
        case .orphan(let packet, let target):
            if packet.receiverInstance == place(target).instance {
                receive(packet, by: place(target), via: .stream)
            }
        case .synced(let index, let instance): synced(place(index), instance)
        case .answered(let index, let instance, let answer):
            answered(answer, place(index), instance)
        case .step(let index, let step): advance(place(index), step)
        case .blobs(let index, let instance, let step):
            if place(index).instance == instance { advance(place(index), step) }
        case .report(let index, let instance): report(place(index), instance)
        case .start(let index, let instance):
            if place(index).instance == instance { start(place(index)) }
        case .join(let index, let instance):
            if place(index).instance == instance { join(place(index)) }
        case .guardDue(let index): guardDue(place(index))
        case .pauserDue(let index): pauserDue(place(index))
        case .findFrozen(let index, let instance):
            if place(index).instance == instance { findFrozen(on: place(index)) }
        case .incident: incident()
        case .relief(let relief): self.relieve(relief)
        case .client(let step): perform(step)
        case .study(let step): perform(step)
        case .time(let step): perform(step)
        case .hosts(let step): perform(step)
        }
    }

    // MARK: Events

    /// Hands an event to a node, performs its effects, and schedules its next deadline.
    func tell(_ machine: Machine, _ event: NodeEvent) {
        guard machine.node != nil else { return }
        if machine.frozenUntil > now {
            let deferred = Event.tell(machine.index, instance: machine.instance, event)
            return queue.insert(deferred, at: machine.frozenUntil)
        }
        counts.nodeEvents += 1
        if scenario.hasDashboards { noteActivity(event, of: machine) }
        if !isStudy { trace.note(event, by: machine, at: now) }
        if case .request(let id, let request) = event { note(id, request, at: machine) }
        var pending: [NodeEffect] = []
        swap(&pending, &effects)
        let visits = machine.meter?.visits {
            machine.node?.handle(event, at: machine.clock.local(at: now)) { pending.append($0) }
        }
        checkBudget(of: event, visits: visits ?? 0, on: machine)
        readCloses(from: machine)
        checkOwedTasks(of: machine)
        var ending: String?
        for effect in pending {
            if !isStudy { trace.note(effect, by: machine, at: now) }
            if case .stop(let reason) = effect { ending = reason }
            perform(effect, of: machine)
        }
        // Reuse the buffer.
        pending.removeAll(keepingCapacity: true)
        effects = pending
        if let ending, machine.node != nil { stopped(machine, ending) }
        let deadline = machine.node?.nextDeadline
        checkSpin(machine, event, deadline)
        scheduleWake(machine, deadline)
        checkLock(of: machine)
    }

    private func wake(_ machine: Machine) {
        guard machine.wakeAt <= now else { return }
        guard machine.frozenUntil <= now else {
            machine.wakeAt = machine.frozenUntil
            return queue.insert(.wake(machine.index), at: machine.wakeAt)
        }
        machine.wakeAt = .max
        tell(machine, .deadlineReached)
    }

    private func scheduleWake(_ machine: Machine, _ deadline: Instant?) {
        guard let deadline else { return }
        let due = max(machine.clock.virtual(of: deadline), now)
        guard due < machine.wakeAt else { return }
        machine.wakeAt = due
        queue.insert(.wake(machine.index), at: due)
    }

    /// Checks that a node advances `nextDeadline` after handling a due deadline; otherwise a real
    /// daemon would busy-loop.
    private func checkSpin(_ machine: Machine, _ event: NodeEvent, _ deadline: Instant?) {
        guard case .deadlineReached = event, let deadline,
            deadline <= machine.clock.local(at: now)
        else {
            machine.spinCount = 0
            return
        }
        machine.spinCount += 1
        if machine.spinCount > World.spinMax {
            checker.fail(
                "\(machine.name) is in a busy loop: its deadline does not advance", at: now)
        }
    }

    // MARK: Effects

    private func perform(_ effect: NodeEffect, of machine: Machine) {
        switch effect {
        case .send(let bytes, let address, _, let channel):
            send(bytes, from: machine, to: address, via: channel)
        case .persist(let writes, let ticket):
            checkRecords(writes, by: machine)
            spend(writes.reduce(0) { $0 + $1.sizeBytes }, on: .bytesWritten, by: machine)
            machine.disk.submit(writes, ticket)
            workDisk(of: machine)
        case .container(let id, let command):
            perform(command, on: id, of: machine)
        case .armGuard(let deadline):
            arm(machine, until: deadline)
        case .confirmGuard(let limit):
            confirmGuard(of: machine, with: .guardConfirmed(limit))
        case .image(let command):
            perform(command, of: machine)
        case .blobs(let command):
            perform(command, of: machine)
        case .readLog(let read, let container, let start, let waitAtMost):
            readLog(read, container, start, waitAtMost, on: machine)
        case .logCopy(let container, let command):
            copyLog(container, command, on: machine)
        case .measure(let id, _):
            // Reply with `nil`: on-demand measuring of a container's usage is not simulated.
            queue.insert(
                .tell(machine.index, instance: machine.instance, .measured(id, nil)),
                at: now + 1_000_000)
        case .execSession(let id, _, _, _):
            let answer = ExecSessionReply.refused(.gone, "nobody can be called in this world")
            queue.insert(
                .tell(machine.index, instance: machine.instance, .execAnswered(id, answer)),
                at: now + 1_000_000)
        case .loadTimeZone(let name):
            let event = NodeEvent.timeZone(name, zoneRules(named: name))
            queue.insert(
                .tell(machine.index, instance: machine.instance, event), at: now + 1_000_000)
        case .findPort(let id):
            queue.insert(
                .tell(machine.index, instance: machine.instance, .portFound(id, 20_000)),
                at: now + 1_000)
        case .post(let id, _, let text): post(id, text, from: machine)
        case .checkSystemFiles(let paths): checkSystemFiles(paths, on: machine)
        case .checkUser(let user): checkUser(user, on: machine)
        case .keepKey:
            break  // The simulator never rotates keys.
        case .reply(let request, let reply):
            replied(request, reply, by: machine)
        case .observe(let observation):
            observe(observation, by: machine)
        case .stop:
            break  // Handled after the event's other effects, as in the daemon.
        }
    }

    private func report(_ machine: Machine, _ instance: UInt64) {
        guard machine.instance == instance else { return }
        checkQueues(of: machine)
        checkShares(of: machine)
        checkLimitCounts(of: machine)
        checkOverdueContainers(of: machine)
        if !clients.jobs.isEmpty {
            software.install(on: machine.index, duringFaults: isSafetyPhase)
        }
        tell(machine, .wallClock(machine.clock.wall(at: now)))
        var pressure = MachinePressure(
            memoryAvailableBytes: scenario.capacity(of: machine.index).memoryBytes,
            isDiskFull: machine.disk.isFull)
        pressure.outsideLoad = drawOutsideLoad()
        tell(machine, .pressure(pressure))
        tell(machine, .housekeeping)
        checkAdvertisedDisk(of: machine)
        checkDataWaits(of: machine)
        if !isStudy { measureContainers(of: machine) }
        changeDevices(of: machine)
        changeMachine(machine)
        pollUse(of: machine)
        queue.insert(
            .report(machine.index, instance: instance),
            at: now + scenario.reportInterval.nanoseconds)
    }
}

/// One random generator per kind of choice, so that a change to one kind does not affect the
/// others.
struct WorldRandom {
    var boots: SeededGenerator
    var disks: SeededGenerator
    var incidents: SeededGenerator
    var crashes: SeededGenerator

    init(_ seeds: inout SeededGenerator) {
        boots = seeds.split()
        disks = seeds.split()
        incidents = seeds.split()
        crashes = seeds.split()
    }
}

extension Scenario {
    /// The resources that a node offers to tasks.
    func capacity(of index: Int) -> Resources {
        index < capacities.count ? capacities[index] : capacity
    }

    /// How often drivers report the wall clock and the resource pressure to their nodes.
    var reportInterval: Duration { .seconds(5) * probeScale }

    var scheme: any SignatureScheme {
        switch signatures {
        case .simulated: SimulatedSignatures()
        case .ed25519: Ed25519()
        }
    }
}
