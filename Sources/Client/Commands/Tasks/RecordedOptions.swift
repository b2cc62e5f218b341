import APIClient
import ArgumentParser
import Console
import ControlAPI
import Slurm
import Submission
import Workspace

/// The flags of `client run` that a task's spec records, because they refer to local files.
struct RecordedOptions: ParsableArguments {
    @OptionGroup var files: FileArguments
    @Option var env: [String] = []
    @Option var envFile: [String] = []
    @Option var workdir: String?
    @Option var apart: String?
    @Option var eachLine: String?
    @Flag var follow = false
    @Flag(name: .customShort("0")) var null = false

    /// Finds what `client retry --current` sends for a task; `nil` if it was sent no files.
    static func files(of task: TaskView, _ connection: Connection) async throws -> CurrentFiles? {
        if let job = try await JobRetry.files(of: task, connection) { return job }
        guard task.spec == nil || CurrentFiles.wereSent(with: task) else { return nil }
        var files = try await CurrentFiles(of: task, connection)
        // Without an option, `run` sends only the command's own program or script.
        guard let spec = task.spec, let folder = spec.localFolder,
            spec.localOptions != nil || spec.files?.program != nil || spec.data != nil
                || spec.dependencies?.contains(where: { $0.upload != nil }) == true,
            let options = try? parse(spec.typedOptions)
        else {
            throw CurrentFiles.refusal("task \(task.id) does not record how its files were chosen")
        }
        files.source = CurrentFiles.Source(folder: folder) { try options.request(for: spec) }
        return files
    }

    /// Repeats the choice of files in the current folder, with the project's settings of today.
    private func request(for spec: SpecView) throws -> RunRequest {
        let wasInProject = spec.atHome == true || spec.resultFolder != spec.localFolder
        let project = wasInProject ? try files.project() : nil
        guard !wasInProject || project?.top == spec.resultFolder else {
            throw CurrentFiles.refusal(
                "the task's folder is no longer part of the project \(Shell.quoted(spec.resultFolder ?? ""))"
            )
        }
        var request = RunRequest(command: spec.typedCommand)
        try files.read(into: &request, in: project)
        if let project { try request.apply(project) }
        return request
    }
}
