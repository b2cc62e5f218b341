package import APIClient
package import Console
package import ControlAPI
import FileTrees
import Foundation
import Model
import Workspace

/// Sends a task's files again, as they are now, for `client retry --current`.
package struct CurrentFiles {
    /// The folder that the task was sent from, and how its files were chosen there.
    package struct Source {
        let folder: String
        let isJob: Bool
        /// Repeats the task's file options; it is called in `folder`.
        let request: () throws -> RunRequest

        package init(
            folder: String, isJob: Bool = false, request: @escaping () throws -> RunRequest
        ) {
            (self.folder, self.isJob, self.request) = (folder, isJob, request)
        }
    }

    private let task: TaskView
    private let spec: SpecView
    /// Where the files come from; `nil` for a job in a shared folder, which has no copy.
    package var source: Source?
    /// The variables that get new values, as `KEY=VALUE`.
    package var settings: [String] = []
    /// What to tell the user once the retry is accepted.
    package var notices: [String] = []

    /// Prepares to send nothing; `task` is a whole task or array.
    ///
    /// - Throws: `ClientFailure` for another submitter's task.
    package init(of task: TaskView, _ connection: Connection) async throws {
        guard let spec = task.spec, try await connection.access().name == task.submitter else {
            throw Self.refusal(
                "task \(task.id) belongs to \(task.submitter ?? "an unknown user"), and only its owner "
                    + "can give it new files")
        }
        (self.task, self.spec) = (task, spec)
    }

    /// Whether the task was sent any files from its submitter's machine.
    package static func wereSent(with task: TaskView) -> Bool {
        task.spec?.files?.inputs != nil || task.spec?.software != nil
    }

    /// The error for a task whose files cannot be sent again.
    package static func refusal(
        _ cause: String, advice: String = "to run it as it was, omit --current"
    ) -> ClientFailure {
        ClientFailure("retry --current: \(cause); \(advice)")
    }

    /// Uploads the files for the retry `id`.
    package mutating func send(for id: String, ack: String?, isFresh: Bool, _ api: BlobAPI)
        async throws -> RetryFiles
    {
        var files = RetryFiles()
        if let source {
            let start = try enter(source.folder)
            defer { if let start { _ = fchdir(start.number) } }
            do {
                files = try await upload(from: source, for: id, ack: ack, isFresh: isFresh, api)
            } catch var failure as ClientFailure {
                if failure.command != nil { failure.command = "retry --current" }
                failure.code = failure.code == 125 ? 1 : failure.code
                throw failure
            }
        }
        files.view.environment = ((files.view.environment ?? []) + settings).nonEmpty
        return files
    }

    /// Enters the task's folder, and returns the former one.
    ///
    /// A spec comes from the cluster, and names what is uploaded. So this machine must remember
    /// sending the task, or else the user must stand in its folder, and no task have submitted it.
    private func enter(_ folder: String) throws -> Descriptor? {
        let isKnown =
            UploadCacheFolder()?.origins(for: task.schedule ?? task.id).knowsUpload == true
        let isInside = LocalPath(".").destination.lies(in: spec.resultFolder ?? folder)
        let start = Descriptor(path: ".", Descriptor.pathOnly)
        guard Files.isDirectory(folder), isKnown || task.headTask == nil else {
            throw Self.refusal(
                "task \(task.id) was sent from \(Shell.quoted(folder)) on another machine, or that "
                    + "folder is gone")
        }
        guard isKnown || isInside else {
            throw Self.refusal(
                "this machine does not remember sending task \(task.id)",
                advice: "if it came from \(Shell.quoted(folder)) here, run this command there")
        }
        guard chdir(folder) == 0 else { throw ClientFailure(errno: errno, to: "enter \(folder)") }
        return start
    }

    private mutating func upload(
        from source: Source, for id: String, ack: String?, isFresh: Bool, _ api: BlobAPI
    ) async throws -> RetryFiles {
        let request = try source.request()
        var options = request.files
        options.repeating(task, isFresh: isFresh)
        notices = self.notices(about: options, in: source) + notices
        var plan = try await self.plan(request, options, source, api)
        if let answered = plan.askAboutHome(options) {
            plan = try await self.plan(request, answered, source, api)
        }
        guard plan.spec.localHome == spec.localHome || spec.localHome == nil else {
            throw Self.refusal("task \(task.id) was sent from the home \(spec.localHome ?? "")")
        }
        try (plan.notices + plan.losses(since: task)).forEach(Output.notice)
        if let project = options.project {
            var steps = Steps(in: project, beside: plan.uploads, api)
            await steps.noteHiddenEdits(under: spec.dependencies ?? [])
            steps.notices.forEach(Output.notice)
        }
        var submission = FileSubmission(
            SubmitRequest(id: id, spec: plan.spec, ack: ack), plan.uploads, options, to: api)
        submission.isRetry = true
        try await submission.upload(caches: UploadCacheFolder())
        var view = try submission.uploadedSpec()
        guard view.files != nil else {
            throw Self.refusal("the program \(Shell.line(Array(view.command.prefix(1)))) is gone")
        }
        let named = spec.typedValues(of: "--env") + (request.spec.environment ?? [])
        view.environment = plan.settings(replacing: spec.environment ?? [], except: named)
        return RetryFiles(view)
    }

    /// Plans the upload as `run` would, but for the task's own options.
    private func plan(
        _ request: RunRequest, _ options: FileOptions, _ source: Source, _ api: BlobAPI
    )
        async throws -> RunPlan
    {
        var given = spec
        (given.command, given.environment) = (spec.typedCommand, request.spec.environment)
        (given.software, given.localCommit, given.localChanges) = (nil, nil, nil)
        given.files = spec.files?.program == nil ? FilesView(download: spec.files?.download) : nil
        var variables = ProcessInfo.processInfo.environment
        variables["PWD"] = spec.localPaths?.last ?? source.folder
        return try await RunPlan(
            given, options, variables: variables, choosesVariables: !source.isJob,
            cluster: ClusterFacts(api))
    }

    /// Names the changed files, and those whose changes a retry does not take.
    private func notices(about options: FileOptions, in source: Source) -> [String] {
        let edits = UploadCacheFolder()?.origins(for: task.id)
            .edits(in: spec.resultFolder ?? source.folder).text
        let read =
            [options.project?.path].compactMap { $0 } + spec.typedValues(of: "--env-file")
            + spec.typedValues(of: "--each-line")
        let unread = read.filter(task.hasOlderOptions).map(Shell.quoted).nonEmpty?.joined(
            separator: ", ")
        return [
            "the retry runs your files as they are now"
                + (edits.map { ", with your changes to \($0)" } ?? "")
                + "; it keeps the task's variables and options",
            unread.map {
                "a retry takes no new options, variables or entries from \($0); for those, use "
                    + "'client run'"
            },
        ].compactMap { $0 }
    }
}
