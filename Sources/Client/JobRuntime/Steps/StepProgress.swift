import Glibc
import OperatingSystem

/// Decides a step's actions and exit code from its tasks' exits and its deadlines.
struct StepProgress {
    enum Action: Equatable {
        /// A line for standard error.
        case say(String)
        /// A signal for all of the step's processes.
        case signal(Int32)
        case answer(task: Int, String)
    }

    private enum Alarm { case limit, wait, kill }

    /// The step's name, such as `81234.0`.
    private let name: String
    /// The node of each task.
    private let hosts: [String]
    private let options: StepOptions
    private var pmi: PMIServer
    private var alarms: [Alarm: ContinuousClock.Instant] = [:]
    private var isKilled = false
    private var worstCode: Int32 = 0
    /// The exit code of the failure that ended the step; later task exits do not replace it.
    private var failureCode: Int32?

    init(
        name: String, hosts: [String], shares: [Int], _ options: StepOptions,
        at now: ContinuousClock.Instant
    ) {
        (self.name, self.options, pmi) = (name, options, PMIServer(name: name, shares: shares))
        self.hosts = zip(hosts, shares).flatMap { Array(repeating: $0, count: $1) }
        alarms[.limit] = options.timeLimit.map { now + $0 }
    }

    var deadline: ContinuousClock.Instant? { alarms.values.min() }
    var exitCode: Int32 { failureCode ?? worstCode }

    mutating func ended(_ task: Int, _ end: ProcessEnd, at now: ContinuousClock.Instant) -> [Action]
    {
        worstCode = max(worstCode, end.code)
        if let wait = options.wait, alarms[.wait] == nil, !isKilled { alarms[.wait] = now + wait }
        var actions: [Action] = []
        if end.code != 0, failureCode == nil {
            actions = [.say("srun: error: \(hosts[task]): task \(task): \(end.text)")]
            if options.killsOnFailure, !isStopping { actions += kill() }
        }
        return actions + (isStopping ? [] : follow(pmi.taskEnded(task)))
    }

    mutating func received(pmi lines: [UInt8], from task: Int) -> [Action] {
        lines.split(separator: LineBuffer.newline).flatMap {
            follow(pmi.receive(String(decoding: $0, as: UTF8.self), from: task))
        }
    }

    /// Starts the grace period after a stop request; one task's exit does not shorten it.
    mutating func beginStop(at now: ContinuousClock.Instant) {
        if !isStopping { alarms = [.kill: now + JobProgram.killWait] }
    }

    mutating func fail(_ cause: String, code: Int32 = 1) -> [Action] {
        guard !isKilled else { return [] }
        failureCode = max(code, worstCode)
        return [.say("srun: error: \(cause)")] + kill()
    }

    mutating func reached(_ now: ContinuousClock.Instant) -> [Action] {
        switch alarms.first(where: { $0.value <= now })?.key {
        case nil: return []
        case .kill: return kill()
        case .wait:
            return [.say("srun: First task exited \(options.wait?.components.seconds ?? 0)s ago")]
                + kill()
        case .limit:
            beginStop(at: now)
            let line = JobProgram.cancelLine(of: "STEP \(name)", on: hosts[0], cause: "TIME LIMIT")
            return [.say(line), .signal(SIGCONT), .signal(SIGTERM)]
        }
    }

    private var isStopping: Bool { alarms[.kill] != nil }

    private mutating func kill() -> [Action] {
        defer { (isKilled, alarms) = (true, [:]) }
        return isKilled ? [] : [.signal(SIGKILL)]
    }

    private mutating func follow(_ actions: [PMIServer.Action]) -> [Action] {
        actions.flatMap { action -> [Action] in
            switch action {
            case .answer(let task, let line): [.answer(task: task, line)]
            case .abort(let cause, let code): fail(cause, code: code)
            }
        }
    }
}
