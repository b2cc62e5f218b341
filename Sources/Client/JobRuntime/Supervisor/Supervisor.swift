import Console
import Glibc
import Model
import OperatingSystem

/// A job's main process: runs the script, forwards signals and runs timers, without API calls.
final class Supervisor {
    /// Why the job's processes were asked to end.
    private enum Ending { case byNode, cancel, timeout, requeue }

    private enum Alarm: Hashable { case timer, kill }

    private let site: JobSite
    private let signals: Descriptor
    private let steps: StepService
    private var work: JobWork
    private var script: pid_t?
    /// The script's exit code, once it has ended.
    private var code: Int32?
    private var ending: Ending?
    private var alarms: [Alarm: ContinuousClock.Instant] = [:]
    /// The processes that carry a signal to another node.
    private var messengers: Set<pid_t> = []
    /// How often the job has requeued itself in this container.
    private var requeueCount = 0
    private let began = ContinuousClock.now

    private var timer = JobTimer(.own)
    private let requeuesMax = Variables.own.number(.requeues) ?? 0
    /// The most by which the node's timer for the job's time limit may run ahead of the
    /// supervisor's timer.
    private static let startLagMax: Duration = .seconds(5)

    init(_ site: JobSite, arguments: [String]) throws {
        self.site = site
        signals = try Descriptor.catching(JobProgram.passedSignals + JobSignal.requests + [SIGCHLD])
        (steps, work) = try (StepService(site), JobWork(arguments: arguments))
    }

    /// Runs the job, and returns its exit code.
    func run() -> Int32 {
        defer { work.removeFiles() }
        repeat {
            start()
            // Wait until steps that are being stopped have saved their work: the container ends
            // when this process exits.
            while code == nil || ending != nil && steps.hasRunningSteps { handleEvents() }
            if ending == .requeue {
                steps.reset()
                signalAll([SIGKILL])
                requeueCount += 1
            }
            while !messengers.isEmpty { handleEvents() }
        } while ending == .requeue
            && !QueueReturn.request(restartCount: restartCount, isPastLimit: isPastLimit)
        if ending == nil, code != 0, let line = Variables.own[.withheld] {
            work.report("slurmstepd: \(line)")
        }
        return switch ending {
        case .requeue: 128 + SIGTERM
        case .cancel: JobProgram.canceledCode
        case .timeout: JobProgram.timeoutCode
        default: code ?? 1
        }
    }

    private var restartCount: Int {
        (site.variables.number("SLURM_RESTART_COUNT") ?? 0) + requeueCount
    }

    /// Whether the job's rounds in this container add up to its time limit.
    private var isPastLimit: Bool { timer.limit.map { began + $0 <= .now } ?? false }

    private func start() {
        (code, ending, alarms) = (nil, nil, [.timer: .now])
        timer.restart()
        guard work.mode != .allocation else { return }
        var variables = site.variables
        if requeueCount > 0 { variables[.requeued] = "\(WallTime.now.milliseconds)" }
        if restartCount > 0 { variables.setSlurm("RESTART_COUNT", to: restartCount) }
        do {
            script = try work.start(with: variables)
        } catch {
            work.report("slurmstepd: error: \(ClientFailure(error).message)")
            code = (error as? JobProcess.NotStarted).map { $0.code == ENOENT ? 127 : 126 } ?? 1
        }
    }

    private func handleEvents() {
        let ready = Descriptor.ready(
            reading: [signals] + steps.descriptors, until: alarms.values.min())
        for (request, link) in steps.serve(ready) { answer(request, on: link) }
        if ready.contains(signals.number) {
            for number in signals.read() ?? [] { heed(Int32(number)) }
        }
        for (alarm, time) in alarms where time <= .now {
            alarms[alarm] = nil
            switch alarm {
            case .timer:
                let (due, next) = timer.look()
                alarms[.timer] = next
                if case .warning(let request) = due { heed(request) }
                // Enforce the time limit here only if the job can requeue; otherwise the node does.
                if due == .limit, requeuesMax > 0 { stop(.timeout) }
            case .kill:
                signalAll([SIGKILL])
                // Disconnect the steps, to end any srun that is blocked writing its output.
                steps.reset()
                if let script { kill(script, SIGKILL) }
            }
        }
    }

    private func answer(_ request: JobMessage, on link: JobLink) {
        switch request {
        case .release where work.mode == .allocation: code = 0
        case .requeue where requeuesMax > 0 && (ending == .cancel || ending == .byNode):
            return link.send(.failed("job \(site.id) is being canceled or moved"))
        // Skip `stop`: the timeout has already signaled the job's processes.
        case .requeue where restartCount < requeuesMax && ending == .timeout: ending = .requeue
        case .requeue where restartCount < requeuesMax: stop(.requeue)
        case .requeue where requeuesMax > 0:
            return link.send(.failed("a job can be requeued \(requeuesMax) times"))
        case .requeue:
            return link.send(
                .failed("this job cannot be requeued; submit it with sbatch --requeue"))
        default: return link.send(.failed("job \(site.id) does not take this request"))
        }
        link.send(.done)
    }

    private func heed(_ number: Int32) {
        switch (number, JobSignal.meaning(of: number)) {
        case (SIGCHLD, _):
            let ends = ProcessEnd.reap()
            messengers.subtract(ends.keys)
            if let end = script.flatMap({ ends[$0] }) { (script, code) = (nil, end.code) }
        case (SIGTERM, _): stop(.byNode)
        case (JobSignal.cancel, _): stop(.cancel)
        case (_, (let signal, .steps)?) where !steps.hasRunningSteps:
            work.report(
                "slurmstepd: warning: no srun is running, so nothing got signal \(signal); use "
                    + "scancel --batch or --full, or sbatch --signal=B:")
        case (_, (let signal, .steps)?): steps.signal(signal, .tasks)
        case (_, (let signal, .script)?): if let script { kill(script, signal) }
        case (_, (let signal, .all)?), (let signal, nil): signalAll([signal])
        }
    }

    /// Asks the job's processes to exit, as Slurm does.
    ///
    /// Later calls are ignored, except that another reason to stop overrides a requeue.
    private func stop(_ new: Ending) {
        guard ending == nil || ending == .requeue && new != .requeue else { return }
        ending = new
        let isLate =
            requeuesMax == 0 && timer.limit.map { $0 - Self.startLagMax <= timer.age } == true
        let cause = new == .timeout || isLate ? "TIME LIMIT" : new == .requeue ? "JOB REQUEUE" : nil
        work.report(JobProgram.cancelLine(of: "JOB \(site.id)", on: site.host, cause: cause))
        steps.stop()
        signalAll([SIGCONT, SIGTERM], isEverywhere: new != .byNode)
        // Cancel the other alarms: the time limit must not override a requeue.
        alarms = [.kill: .now + JobProgram.killWait]
        if work.mode == .allocation { code = 128 + SIGTERM }
    }

    private func signalAll(_ numbers: [Int32], isEverywhere: Bool = true) {
        for number in numbers {
            // Signal the script first, so that it does not continue when its step ends.
            ProcessTree().signalOutsideSteps(number, sparing: steps.processes.union(messengers))
            steps.signal(number, isEverywhere ? .families : .unsignaledFamilies)
        }
        for host in site.hosts.dropFirst() where isEverywhere {
            do {
                let (link, process) = try site.start(.signal, on: host, answers: false)
                messengers.insert(process.id)
                for number in numbers { link.send(.signal(number, .families)) }
            } catch {
                work.report(
                    "slurmstepd: error: no signal for \(host): \(ClientFailure(error).message)")
            }
        }
    }
}
