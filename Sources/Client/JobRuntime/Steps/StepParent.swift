import CShims
import Console
import Dispatch
import Foundation
import Glibc
import OperatingSystem

/// The parent process of a step's tasks on one node.
///
/// It adopts orphaned processes, so all of the step's processes stay its descendants. None of them
/// outlives `srun`.
struct StepParent {
    private let link: JobLink
    private let site: JobSite
    private let signals: Descriptor
    /// The rank of each task that runs.
    private var running: [pid_t: Int] = [:]
    private var pmiSockets: [Int: Descriptor] = [:]
    private var inputs = TaskInputs()
    private var leftovers: StepLeftovers?
    /// Sends reports to `srun` asynchronously, so that blocked output can't delay signals.
    private let reports: (queue: DispatchQueue, sender: JobLink, receiver: JobLink)

    /// Whether the node has sent SIGTERM to all processes.
    private var isStoppedByNode = false
    private var ownStop: ContinuousClock.Instant?

    /// How long a stopping step waits for its node to send SIGTERM, before doing so itself.
    ///
    /// The node may never send it, since `client kill` reaches only the job's first node.
    private static let nodeStopWait: Duration = .seconds(5)

    /// Runs the tasks that `srun` sends.
    static func serve(_ link: JobLink, _ site: JobSite) {
        do {
            var parent = try StepParent(link, site)
            guard case .shell(let shell) = link.receive(), case .tasks(let tasks) = link.receive()
            else { return }
            defer { killAll() }
            try parent.run(tasks, as: shell.enter(on: site))
        } catch {
            link.send(.failed(ClientFailure(error).message))
            link.send(.done)
        }
    }

    private init(_ link: JobLink, _ site: JobSite) throws {
        (self.link, self.site) = (link, site)
        signals = try Descriptor.catching(JobProgram.passedSignals + [SIGCHLD])
        let (reader, writer) = try Descriptor.makePipe()
        reports = (DispatchQueue(label: "reports"), JobLink(writer), JobLink(reader))
        magpie_adopt_orphans()
        SoftLimits.raiseOpenFiles()
    }

    private mutating func run(_ tasks: NodeTasks, as model: JobProcess) throws {
        let earlierKillCount = Self.memoryKillCount
        var outputs = TaskOutputs(tasks)
        for local in tasks.ranks.indices { try start(local, of: tasks, as: model, &outputs) }
        let isSent = DispatchSemaphore(value: 0)
        Thread.detachNewThread { [outputs, link, reports] in
            var outputs = outputs
            outputs.run(to: link, control: reports.receiver)
            isSent.signal()
        }
        while !running.isEmpty || awaitsLeftovers() {
            let ready = Descriptor.ready(
                reading: [link.input, signals], writing: inputs.waiting,
                until: [ownStop, leftovers?.deadline].compactMap { $0 }.min())
            if ready.contains(link.input.number) {
                guard let message = link.receive() else { return }
                try heed(message)
            }
            if let count = inputs.write(ready) { report(.taken(count)) }
            if ready.contains(signals.number), signals.read()?.contains(UInt8(SIGTERM)) == true {
                isStoppedByNode = true
            }
            if let time = ownStop, time <= .now {
                ownStop = nil
                if !isStoppedByNode { try heed(.signal(SIGTERM, .families)) }
            }
            for (child, end) in ProcessEnd.reap() {
                if let rank = running.removeValue(forKey: child) { report(.ended(task: rank, end)) }
            }
        }
        if case let count = Self.memoryKillCount - earlierKillCount, count > 0 {
            let line =
                "slurmstepd: error: Detected \(count) oom-kill event(s) on \(site.host); ask for more with --mem\n"
            report(.lines(.errors, task: 0, Array(line.utf8)))
        }
        Self.killAll()
        report(.done)
        isSent.wait()
    }

    /// Whether the tasks' leftover processes get more time.
    private mutating func awaitsLeftovers() -> Bool {
        guard waitpid(-1, nil, WNOHANG) >= 0 else { return false }
        let processes = ProcessTree().ownDescendants
        leftovers = leftovers ?? StepLeftovers(processes, at: .now)
        guard case .kill(let names) = leftovers?.judge(processes, at: .now) else { return true }
        guard !names.isEmpty else { return false }
        let line =
            "slurmstepd: warning: killed \(names.joined(separator: ", ")) on \(site.host), still "
            + "running after the step's end; make the task wait for its children\n"
        report(.lines(.errors, task: 0, Array(line.utf8)))
        return false
    }

    private mutating func start(
        _ local: Int, of tasks: NodeTasks, as model: JobProcess, _ outputs: inout TaskOutputs
    ) throws {
        let (rank, variables) = (
            tasks.ranks[local], tasks.variables(ofTask: local, from: model.variables)
        )
        var process = model
        process.variables = variables
        let source = tasks.source(of: rank)
        if source == .terminal {
            process.group = .callers
        } else {
            process.output = try outputs.add(
                .output, of: rank, file: tasks.output?.create(for: variables))
            process.errors =
                try tasks.mergesErrors
                ? process.output
                : outputs.add(.errors, of: rank, file: tasks.error?.create(for: variables))
        }
        if source == .sent { process.input = try inputs.add() }
        if source == .nothing {
            process.input = try Descriptor(
                reading: tasks.input?.path(for: variables) ?? "/dev/null")
        }
        if tasks.hasPMI {
            let (own, other) = try Descriptor.socketPair()
            (pmiSockets[rank], process.extra) = (own, other)
            outputs.add(pmi: own, of: rank)
        }
        do {
            running[try process.start().id] = rank
        } catch {
            Output.write(
                "slurmstepd: error: \(error)\n".utf8.prefix(Int(PIPE_BUF)),
                to: process.errors.number)
            report(.ended(task: rank, ProcessEnd(code: error.code)))
        }
    }

    private mutating func heed(_ message: JobMessage) throws {
        switch message {
        case .input(let part): try inputs.take(part)
        case .lines(.pmi, let rank, let answer):
            if let socket = pmiSockets[rank] { Output.write(answer, to: socket.number) }
        case .signal(let number, .tasks): for task in running.keys { kill(task, number) }
        case .signal(SIGTERM, .unsignaledFamilies) where site.node > 0:
            ownStop = .now + Self.nodeStopWait
        case .signal(let number, _):
            let tree = ProcessTree()
            for id in tree.descendants(of: getpid(), sparing: tree.stepParents) { kill(id, number) }
        default: break
        }
    }

    private func report(_ message: JobMessage) {
        reports.queue.async { [reports] in reports.sender.send(message) }
    }

    /// How many of the job's processes the kernel has killed for lack of memory, as read from
    /// cgroup v2 or v1.
    private static var memoryKillCount: Int {
        ["memory.events", "memory/memory.oom_control"].flatMap {
            LocalPath("/sys/fs/cgroup/\($0)").lines
        }
        .compactMap { Int($0.trimmingPrefix("oom_kill ")) }.first ?? 0
    }

    private static func killAll() {
        while waitpid(-1, nil, WNOHANG) >= 0 {
            let killed = ProcessTree().descendants(of: getpid()).filter { kill($0, SIGKILL) == 0 }
            guard !killed.isEmpty else { return }
            waitpid(-1, nil, 0)
            _ = ProcessEnd.reap()
        }
    }
}
