import Console
import Foundation
import Glibc
import Model
import OperatingSystem

/// A job's internal helper programs: the client when it runs as `slurmstepd` or `slurm-rsh`.
package enum JobProgram {
    /// The helper to run (the first argument); stored specs and peers rely on the raw values.
    package enum Role: String {
        /// The container's main process.
        case job
        /// The parent process of a step's tasks, on the node of `srun` or on another node.
        case step, remoteStep = "remote-step"
        /// Connects a process on another node to the supervisor.
        case relay
        /// Runs on another node of the job, and signals the job's processes there that belong to no
        /// step.
        case signal
        /// Runs the command that `slurm-rsh` sends from another node.
        case shell
        /// Runs `srun` inside the job, on behalf of a shell outside it.
        case enter
        /// Forwards a signal to a step's `srun`, for a step that was started from outside the job.
        case forward
        /// Ends a job that `salloc` created.
        case release
    }

    /// The name of the program that `mpirun` uses instead of ssh, which passes on the job script's
    /// variables and working folder.
    static let shellName = "slurm-rsh"
    /// The signals that a job's helper processes forward instead of exiting.
    static let passedSignals = [SIGHUP, SIGINT, SIGQUIT, SIGTERM] + taskSignals
    /// The signals that `srun` forwards to its tasks only, not to their children.
    package static let taskSignals = [SIGUSR1, SIGUSR2, SIGALRM]
    /// The supervisor's exit codes for a timeout or cancel that the node did not cause.
    package static let (timeoutCode, canceledCode): (Int32, Int32) = (TaskSpec.jobTimeoutCode, 192)
    /// How long processes have between SIGTERM and SIGKILL.
    static let killWait: Duration = .seconds(30)
    /// How long a command from outside the job waits for a newly started supervisor to be ready.
    private static let startWaitMax: Duration = .seconds(60)

    /// Runs the helper (`Role`) that a command line selects, and returns its exit code; `nil` if
    /// the line selects no helper.
    package static func run(_ line: [String]) -> Int32? {
        // Run only inside a task's container: these roles signal every process that they can see.
        guard let name = line.first.flatMap({ LocalPath($0).names.last }), line.count > 1,
            [TaskClient.supervisorName, shellName].contains(name),
            access(TaskClient.folder, F_OK) == 0
        else { return nil }
        Descriptor.fillStandardStreams()
        let words = Array(line.dropFirst(2))
        do {
            guard name != shellName else { return try runShell(words, on: line[1]) }
            return try Role(rawValue: line[1]).map { try run($0, words) }
        } catch {
            Output.error("\(name): error: \(ClientFailure(error).message)")
            return 1
        }
    }

    /// Slurm's log line for a canceled job or step.
    static func cancelLine(of subject: String, on host: String, cause: String?) -> String {
        "slurmstepd: error: *** \(subject) ON \(host) CANCELLED AT \(SlurmText.time(.now))"
            + "\(cause.map { " DUE TO \($0)" } ?? "") ***"
    }

    private static func run(_ role: Role, _ words: [String]) throws -> Int32 {
        if role == .enter || role == .release {
            let deadline = ContinuousClock.now + startWaitMax
            while access(JobSite.socket, F_OK) != 0, ContinuousClock.now < deadline {
                usleep(10_000)
            }
        }
        let (site, link) = (try JobSite.prepare(), JobLink(.input, .output))
        switch role {
        case .job: return try Supervisor(site, arguments: words).run()
        case .step:
            StepParent.serve(
                JobLink(try Descriptor(JobProcess.extraNumber, to: "reach srun")), site)
        case .remoteStep: StepParent.serve(link, site)
        case .relay:
            let supervisor = try site.connectToSupervisor().input
            Thread.detachNewThread { Descriptor.input.copy(to: supervisor) }
            supervisor.copy(to: .output)
        case .signal:
            while case .signal(let number, _) = link.receive() {
                ProcessTree().signalOutsideSteps(number)
            }
        case .shell:
            guard case .shell(let shell) = link.receive() else { return 1 }
            try shell.enter(on: site).replaceOwn()
        case .enter: try StepEntry.process(words).replaceOwn()
        case .forward: try StepEntry.signal(words)
        case .release: try site.ask(.release)
        }
        return 0
    }

    private static func runShell(_ words: [String], on host: String) throws -> Int32 {
        let site = try JobSite.prepare()
        let (link, process) = try site.start(.shell, on: host, answers: false)
        let command = ["/bin/sh", "-c", words.joined(separator: " ")].map { Array($0.utf8) }
        link.send(.shell(ShellState(command, .own, try SoftLimits(propagating: nil), on: site)))
        Thread.detachNewThread { Descriptor.input.copy(to: link.input) }
        return process.wait().code
    }
}
