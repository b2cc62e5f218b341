package import APIClient
import Console
package import ControlAPI
import Foundation
import JobRuntime
import Model
import OperatingSystem
package import Submission
import Workspace

/// What `client retry --current` sends for a job: its batch script, and the copy of its folder.
package enum JobRetry {
    /// Finds a job's script and folder as they are now; `nil` for a task that is no job.
    package static func files(of job: TaskView, _ connection: Connection) async throws
        -> CurrentFiles?
    {
        guard job.isSlurmJob, let folder = job[.folder] else { return nil }
        var files = try await CurrentFiles(of: job, connection)
        if let spec = job.spec, spec.files != nil {
            files.source = CurrentFiles.Source(folder: folder, isJob: true) {
                var request = RunRequest(command: spec.command)
                (request.files.here, request.spec.volumes) = (true, spec.volumes)
                if spec.atHome == true {
                    guard let project = try Project.ofJobs(in: folder) else {
                        throw CurrentFiles.refusal("the job's folder is no longer in a project")
                    }
                    try request.send(try words(of: job), from: project)
                } else {
                    try request.sendEnvironment(in: folder, ProcessInfo.processInfo.environment)
                }
                return request
            }
        } else if !connection.isOnThisMachine, job[.script] != nil {
            throw CurrentFiles.refusal(
                "job \(JobNumber.of(job.id)) ran in a shared folder, and this machine is no node",
                advice: "run this command where you ran sbatch")
        }
        guard let path = job[.script] else {
            if job[.output] != nil {
                files.notices.append("the job's script came from no file, so it stays as it was")
            }
            return files
        }
        guard Files.target(path)?.isFile == true else {
            throw CurrentFiles.refusal(
                "the batch script \(Shell.quoted(path)) is not on this machine")
        }
        let script = try JobScript(path: path)
        files.settings = ["\(JobSetting.script.name)=\(script.escaped)"]
        // The job records neither its old `#SBATCH` lines, nor which of them `sbatch` overrode.
        let caveat =
            script.hasDirectives && job.hasOlderOptions(than: path)
            ? ", but changes to its #SBATCH lines do not apply; use options such as --memory, or sbatch"
            : ""
        files.notices +=
            script.warnings + ["the job runs \(Shell.quoted(path)) as it is now\(caveat)"]
        return files
    }

    /// A command with the programs and paths of a job, by its script as that is now.
    private static func words(of job: TaskView) throws -> [String] {
        let arguments = Array(job.command.dropFirst(2))
        let settings = (job.spec?.environment ?? []).compactMap(\.keyAndValue)
        guard let sent = settings.first(where: { $0.key == JobSetting.script.name }) else {
            guard !arguments.isEmpty else { return JobPlan.Work.allocation.words }
            return arguments.contains("--")
                ? Array(arguments.drop { $0 != "--" }.dropFirst()) : arguments
        }
        let script =
            try job[.script].map { try JobScript(path: $0) }
            ?? JobScript(bytes: Array(sent.value.utf8))
        return script.inlineCommand + arguments
    }
}

extension TaskView {
    /// The job number, if the task was submitted with Slurm's commands.
    package var jobID: String? {
        isSlurmJob
            ? "\(JobNumber.of(member?.array ?? id))" + (member.map { "_\($0.index)" } ?? "") : nil
    }

    /// The command as a list shows it: for a job, what its supervisor runs.
    package var listedCommand: String {
        var words = command
        if isSlurmJob, command.first == TaskClient.supervisor {
            let arguments = Array(command.dropFirst(2))
            if self[.output] != nil {
                let script = self[.script].map { LocalPath($0).name ?? $0 }
                words = [script ?? "sbatch"] + arguments
            } else if let mark = arguments.firstIndex(of: "--") {
                words = Array(arguments[(mark + 1)...])
            } else {
                words = arguments.nonEmpty ?? [self[.name] ?? "salloc"]
            }
        }
        return words.joined(separator: " ").replacing("\n", with: " ")
    }

    /// A job's folder and batch script on its submitter's machine.
    package var jobPaths: (folder: String?, script: String?) { (self[.folder], self[.script]) }
}

extension RunRequest {
    /// Sends a job's software environment, since the client can't tell whether the script needs it.
    mutating func sendEnvironment(in folder: String, _ variables: [String: String]) throws {
        let choice = try SoftwareChoice(files, for: checkedSpec(), in: folder, variables: variables)
        files.withEnv = choice.omitted != nil
    }
}
