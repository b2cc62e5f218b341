import Console
import Foundation
import Glibc
import Model

/// Runs and signals steps inside a job's container, on behalf of an `srun` called outside the job.
enum StepEntry {
    /// Signals an `srun` started from outside the job; `words` are its registered name and the
    /// signal.
    static func signal(_ words: [String]) throws {
        guard words.count == 2, let number = Int32(words[1]),
            let id = pid_t(
                try FileManager.default.destinationOfSymbolicLink(atPath: JobSite.entry(words[0])))
        else { return }
        kill(id, number)
    }

    /// The `srun` that an exec session runs, with the job's variables added.
    static func process(_ words: [String]) throws -> JobProcess {
        // Register the step with a symlink. A repeated request fails here, so no step runs twice.
        guard symlink("\(getpid())", JobSite.entry(words.first ?? "")) == 0 else {
            throw ClientFailure(errno: errno, to: "register the step")
        }
        var process = JobProcess(["\(TaskClient.slurmCommands)/srun"] + words.dropFirst())
        if let mask = Variables.own[.umask].flatMap({ mode_t($0, radix: 8) }) { umask(mask) }
        process.limits = SoftLimits(Variables.own[.ulimits] ?? "")
        process.variables = try JobSite.describingOwn().variables
        process.variables["PATH"] =
            "\(TaskClient.slurmCommands):\(TaskClient.commands):\(Variables.own["PATH"] ?? "/usr/bin:/bin")"
        return process
    }
}
