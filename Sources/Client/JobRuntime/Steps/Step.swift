import Console
import Foundation
import Glibc
import Model
import OperatingSystem

/// `srun` inside a job: waits for resources, and runs a `StepParent` on each node.
package struct Step {
    private let site: JobSite
    private let layout: StepLayout
    private let options: StepOptions
    private let command: [[UInt8]]
    private let supervisor: JobLink
    private let grant: StepGrant

    /// Reserves the step's resources, blocking until the job has room.
    package init(_ arguments: SlurmArguments, in site: JobSite) throws {
        Descriptor.fillStandardStreams()
        self.site = site
        layout = try StepLayout(arguments, .own, in: site)
        options = try StepOptions(arguments, .own, taskCount: layout.taskCount)
        // Use the raw argv, since file names need not be UTF-8.
        command = UnsafeBufferPointer(start: CommandLine.unsafeArgv, count: Int(CommandLine.argc))
            .suffix(arguments.operands.count).compactMap {
                $0.map { Array(UTF8Input.bytes(of: $0)) }
            }
        supervisor = try site.connectToSupervisor()
        supervisor.send(.reserve(layout.demand, process: site.node == 0 ? Int(getpid()) : 0))
        var answer = supervisor.receive()
        if answer == .busy {
            if !arguments.has("quiet") {
                Output.error(
                    "srun: Job \(site.id) step creation temporarily disabled, retrying (Requested nodes are busy)"
                )
            }
            answer = supervisor.receive()
        }
        guard case .granted(let grant) = answer else {
            throw StepLayout.refusal("Job/step already completing or completed", in: site)
        }
        self.grant = grant
        if arguments.has("pty"), grant.nodes.first != site.node {
            Output.error("srun: warning: ignored --pty, which needs task 0 on \(site.host)")
        }
    }

    /// Runs the step, and returns its tasks' highest exit code.
    package func run() throws -> Int32 {
        let signals = try Descriptor.catching(JobProgram.passedSignals)
        var variables = options.variables
        layout.describe(grant, in: &variables, site)
        let isStandalone = command.contains { $0.contains("--standalone".utf8) }
        layout.leaveRendezvous(in: &variables, isStandalone: isStandalone, site)
        let streams = try StepStreams(options, variables)
        // Change folder only after opening the stream files, whose paths may be relative.
        if let folder = options.folder, chdir(folder) != 0 {
            throw ClientFailure(errno: errno, to: "enter \(folder)")
        }
        let shell = ShellState(command, variables, options.limits, on: site)
        var tasks = options.tasks(layout, isHere: grant.nodes.first == site.node)
        let links = try grant.nodes.map { try startParent(on: $0, tasks.source, streams) }
        let (reader, writer) = try Descriptor.makePipe()
        let events = JobLink(reader, writer)
        for (place, link) in links.enumerated() {
            (tasks.place, tasks.ranks, tasks.gpus) = (
                place, layout.ranks(at: place), grant.gpus[place]
            )
            tasks.visibleGPUs = layout.visibleGPUs(at: place, grant, site)
            link.send(.shell(shell))
            link.send(.tasks(tasks))
            let host = site.hosts[grant.nodes[place]]
            Thread.detachNewThread { Self.read(link, of: host, streams, events) }
        }
        if tasks.source == .sent {
            // A background `srun` must not be stopped for reading the terminal.
            signal(SIGTTIN, SIG_IGN)
            streams.sendInput(to: links)
        }
        let code = follow(links, events, signals, isAtTerminal: tasks.source == .terminal)
        if code != 0, let advice = streams.advice { Output.error("srun: \(advice)") }
        return code
    }

    private func startParent(on node: Int, _ source: NodeTasks.Source, _ streams: StepStreams)
        throws -> JobLink
    {
        guard node == site.node else { return try site.start(.remoteStep, on: "\(node)").link }
        let (own, other) = try Descriptor.socketPair()
        var parent = JobProcess([TaskClient.supervisor, JobProgram.Role.step.rawValue])
        (parent.variables, parent.input, parent.extra) = (
            Variables(block: []), streams.input, other
        )
        parent.group = source == .terminal ? .callers : .ownSession
        _ = try parent.start()
        return JobLink(own)
    }

    /// Prints a node's output, and relays its other messages to `events`.
    ///
    /// This runs apart from signal handling, so a slow reader of the output delays no signal.
    private static func read(
        _ link: JobLink, of host: String, _ streams: StepStreams, _ events: JobLink
    ) {
        defer { events.send(.done) }
        while let message = link.receive() {
            switch message {
            case .done: return
            case .taken(let count): streams.noteTaken(count)
            case .lines(let stream, _, let lines) where stream != .pmi:
                guard let failure = streams.write(lines, to: stream) else { continue }
                let cause = ClientFailure(errno: failure.code, to: "write the step's output")
                    .message
                events.send(failure.isClosedPipe ? .signal(SIGPIPE, .families) : .failed(cause))
            default: events.send(message)
            }
        }
        events.send(.failed("lost the step's tasks on \(host)"))
    }

    private func follow(
        _ links: [JobLink], _ events: JobLink, _ signals: Descriptor, isAtTerminal: Bool
    ) -> Int32 {
        var progress = StepProgress(
            name: "\(site.id).\(grant.number)", hosts: grant.nodes.map { site.hosts[$0] },
            shares: layout.shares, options, at: .now)
        var (openCount, sources, isAtTerminal) = (links.count, [supervisor, events], isAtTerminal)
        while openCount > 0 {
            let ready = Descriptor.ready(
                reading: sources.map(\.input) + [signals], until: progress.deadline)
            var actions = progress.reached(.now)
            for number in (ready.contains(signals.number) ? signals.read() ?? [] : []).map(
                Int32.init)
            {
                // Skip SIGINT and SIGQUIT that the terminal has already sent to task 0.
                guard !isAtTerminal || ![SIGINT, SIGQUIT].contains(number) else { continue }
                let isForTasks = JobProgram.taskSignals.contains(number)
                for link in links { link.send(.signal(number, isForTasks ? .tasks : .families)) }
            }
            for source in sources where ready.contains(source.input.number) {
                switch source.receive() {
                case .done: openCount -= 1
                case .ended(let task, let end):
                    actions += progress.ended(task, end, at: .now)
                    guard isAtTerminal, task == 0 else { break }
                    isAtTerminal = false
                    // Ctrl-C reached only task 0, so forward it to the other tasks.
                    if end.code == 128 + SIGINT { actions.append(.signal(SIGINT)) }
                case .lines(_, let task, let lines):
                    actions += progress.received(pmi: lines, from: task)
                case .failed(let cause): actions += progress.fail(cause)
                case .stopping: progress.beginStop(at: .now)
                case .signal(let number, let reach):
                    for link in links { link.send(.signal(number, reach)) }
                default:
                    sources = [events]
                    actions += progress.fail(
                        "job \(site.id) has ended before its step \(grant.number)")
                }
            }
            for action in actions { perform(action, links) }
        }
        return progress.exitCode
    }

    private func perform(_ action: StepProgress.Action, _ links: [JobLink]) {
        switch action {
        case .say(let line): Output.error(line)
        case .signal(let number): for link in links { link.send(.signal(number, .families)) }
        case .answer(let task, let line):
            links[layout.place(ofRank: task)].send(
                .lines(.pmi, task: task, Array("\(line)\n".utf8)))
        }
    }
}
