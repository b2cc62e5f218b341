package import APIClient
import Console
package import ControlAPI
import FileTrees
import Foundation
import Model
import OperatingSystem

/// A submission together with the upload that comes before it.
///
/// If the only file is the command's program and its upload fails, the task is submitted without
/// files, since the container may have that program.
package struct FileSubmission {
    /// Whether the client stays with the task until it ends.
    package var isAttached = false
    /// Whether the caller offers its standard input to the task.
    package var offersInput = false
    /// Whether only the files are used, for a retry that has options of its own.
    package var isRetry = false
    /// A Slurm job's script, which may name the programs that it runs.
    package var script: String?
    private let api: BlobAPI
    private let plan: UploadPlan
    private let files: FileOptions
    /// Suggests which files to send if the task fails.
    package var leftBehind: LeftBehind?
    /// The entries of an array, which are uploaded too.
    package let entries: EntryList?
    /// The request without any files.
    private var plain: SubmitRequest
    /// The request with the trees that were uploaded so far.
    package private(set) var request: SubmitRequest
    private let wasSentInPlace: @Sendable (TreePath) -> Bool
    private var cache: UploadCache?
    /// Why the command's program file was not uploaded.
    private var omission: String?
    /// The upload's compiled files, unless the user has been told about them.
    private var programs: ProgramPlacement?
    /// The node at which the latest upload began.
    private var uploadNode: String?

    /// Prepares a submission; nothing is sent until `upload`.
    package init(
        _ request: SubmitRequest, _ plan: UploadPlan, _ files: FileOptions,
        entries: EntryList? = nil, to api: BlobAPI
    ) {
        (self.api, self.plan, self.files, self.entries) = (api, plan, files, entries)
        (plain, self.request) = (request, request)
        wasSentInPlace = plan.inPlaceTest
    }

    /// Whether the task has dependencies.
    package var hasParents: Bool { request.spec.dependencies != nil }

    /// What is done with the task's files when it has ended.
    package var fileReturn: FileReturn {
        let patterns = plain.spec.files?.download ?? []
        var download = DownloadPlan(
            path: files.apart ?? files.top, request: .all(patterns: patterns),
            isApart: files.apart != nil, onlyAdds: plain.spec.files == nil)
        download.home =
            download.isApart
            ? HomeTargets(paths: [], staysInside: true) : HomeTargets(plan.landings)
        if !download.isApart, files.returnsFiles {
            download.cache = plan.mirrorsFolder ? cache : nil
            download.compared = LocalComparison.Scope(
                folder: files.top, patterns: patterns,
                isWhole: files.here && !request.spec.hasSteps,
                deletes: plain.spec.delete == true, wasSentInPlace: wasSentInPlace)
        }
        return FileReturn(
            api: api, isWanted: files.returnsFiles, plan: download,
            needsMatches: plain.spec.typedOptions.contains("--download"))
    }

    /// Whether `--follow` downloads files while the task runs, even those still being written.
    package var follows: Bool { files.follows }

    /// The live sync that downloads files while the task runs; `nil` unless it was enabled.
    package func liveSync(of task: TaskView) -> LiveSync? {
        guard request.spec.desk == true, !follows else { return nil }
        var whole = task
        whole.spec = task.spec ?? request.spec
        return LiveSync(of: whole, ending: fileReturn)
    }

    /// Uploads the files and any array entries; the task is created only by `submit`.
    package mutating func upload(caches: @autoclosure () -> UploadCacheFolder?) async throws {
        NamedLinks.add(namedBy: files, plain.spec)
        if let id = plain.id, !plan.landings.save(for: id) {
            Output.notice(
                "cannot write to ~/.local/state/magpie, so a later 'client cp' will not bring files to your home"
            )
        }
        if plain.spec.sync == true, let id = plain.id,
            let folder = plan.syncedFolder(for: plain.spec)
        {
            try await reporting(code: 125) {
                try await onThread { try SyncRecords.begin(id, of: folder) }
            }
        }
        let top = files.here ? LocalPath(files.top).resolved : nil
        async let checkout = onThread { top.flatMap(Self.checkout) }
        repeat {
            (uploadNode, omission) = (try await api.connection.open().name, nil)
            do {
                try await uploadFiles(caches: caches())
                try await uploadEntries()
            } catch _ where hasLeftUploads && !Task.isCancelled {}
        } while hasLeftUploads
        guard let checkout = try await checkout else { return }
        (request.spec.localCommit, request.spec.localChanges) = (
            checkout.commit, checkout.hasChanges ? true : nil
        )
    }

    static func checkout(of folder: String) -> GitCheckout? {
        guard LocalPath(folder).ancestry.contains(where: { Files.exists("\($0)/.git") }) else {
            return nil
        }
        return GitCheckout(of: folder, environment: ProcessInfo.processInfo.environment)
    }

    /// Whether the connection has failed over to another node, which may lack the uploads.
    private var hasLeftUploads: Bool { uploadNode.map { $0 != api.connection.name } ?? false }

    private mutating func uploadEntries() async throws {
        guard let entries else { return }
        // Fail at once if no node is there; the upload would wait for one.
        try await api.architectures()
        let tree = TreeView(try await TreeUpload.send(entries, ack: plain.ack, to: api))
        plain.spec.array?.entries = tree
        request.spec.array?.entries = tree
    }

    private mutating func uploadFiles(caches: @autoclosure () -> UploadCacheFolder?) async throws {
        guard plain.spec.files != nil || plan.fallbackProgram != nil else { return }
        do {
            try await reporting(code: 125) {
                let offered = try await api.architectures()
                let caches = caches()
                let notices = UploadNotices(
                    for: plain.spec, beside: plan.software, in: plan.project)
                let folders = plan.software.map {
                    SoftwareUpload(
                        api: api, plan: $0, caches: caches, ack: plain.ack, notices: notices)
                }
                async let software = folders?.run()
                let inputs = plan.sources.isEmpty ? nil : try await send(caches, notices)
                request.spec.software = try await software
                request.spec.command = plan.command
                let placement = try await onThread { [plan, script] in
                    try ProgramPlacement(of: plan, script: script, offered: offered)
                }
                let notice = placement?.apply(to: &request.spec)
                if !isRetry { Output.notice(notice) }
                programs = notice == nil ? placement : nil
                request.spec.files = FilesView(
                    inputs: inputs.map { TreeView($0) }, download: plain.spec.files?.download,
                    program: plan.fallbackProgram)
            }
        } catch var failure as ClientFailure {
            guard plan.fallbackProgram != nil else {
                (failure.code, failure.consequence) = (125, "no task was submitted")
                throw failure
            }
            omission = failure.message
        }
    }

    /// The spec for a schedule, including the uploaded trees.
    ///
    /// Throws if the command's program was not uploaded, since the scheduled runs would fail
    /// unnoticed.
    package func uploadedSpec() throws -> SpecView {
        guard let omission else { return request.spec }
        throw ClientFailure("cannot upload \(plan.command[0]): \(omission)", code: 125)
    }

    /// Submits the task.
    package mutating func submit() async throws -> SubmitReply {
        do {
            let reply = try await api.connection.submit(
                request, isAttached: isAttached, offersInput: offersInput)
            Output.notice(programs?.notice(about: reply.task, sentAs: request.spec))
            return reply
        } catch let failure as ClientFailure where failure.refusal != nil && hasLeftUploads {
            try await upload(caches: UploadCacheFolder())
            return try await submit()
        } catch let failure as ClientFailure
            where failure.refusal != nil && request.spec.files?.program != nil
        {
            (omission, request, programs) = (failure.message, plain, nil)
            return try await submit()
        }
    }

    /// Notes that an attached task is about to bring its files, so that `undo` can tell if none come.
    package func noteRun(of task: TaskView) {
        guard files.returnsFiles, case let user = LocalUser.current else { return }
        user.journals?.noteRun(
            JournalHeader.label(of: task.id, named: task.name ?? ""), in: user.start)
    }

    /// With `--here`, makes the folder's local paths link to `/work` in the task.
    package mutating func linkFolder(logicalPath: String?) {
        guard files.here, let real = LocalPath(files.top).resolved else { return }
        let above = LocalPath(files.top).names.reduce(logicalPath) { path, _ in
            path.map { LocalPath($0).parent.path }
        }
        let logical = above.flatMap {
            $0.isAbsolutePath && $0 != real && LocalPath($0).resolved == real ? $0 : nil
        }
        let paths = [real] + (logical.map { [$0] } ?? [])
        request.spec.localPaths = paths
        let notice = FolderLinkNotice(
            command: plan.command, environment: plain.spec.environment ?? [])
        let isMounted = plain.spec.atHome == true && SoftwareLayout(project: real).linksProject
        Output.notice(
            paths.dropFirst(isMounted ? paths.count : 0).lazy.compactMap(notice.text).first)
    }

    /// Submits the task, with live sync.
    package mutating func submitWithLiveSync() async throws -> SubmitReply {
        request.spec.desk = true
        return try await submit()
    }

    /// Says why a task has failed, if that is a time limit that the user did not give, or a program
    /// that was not sent.
    package func explanation(for task: TaskView) -> String? {
        if task.has(.timedOut), request.spec.timeoutSeconds == nil,
            task.changes?.contains(where: { $0.option == "timeout" }) != true
        {
            return
                "a task without --timeout gets the cluster's default time limit; see: client limits"
        }
        guard let omission, task.has(.programMissing) else { return nil }
        return "\(plan.command[0]) could not be sent along: \(omission)"
    }

    /// Uploads the files for `/work`; `nil` if there are none.
    private mutating func send(_ caches: UploadCacheFolder?, _ notices: UploadNotices) async throws
        -> FileTree?
    {
        cache = caches?.cache(for: plan.sources)
        defer { caches?.prune() }
        let start = ContinuousClock.now
        let result = try await TreeUpload(
            api: api, sources: plan.sources, cache: cache, rootPaths: request.spec.localPaths ?? []
        ).store()
        for line in notices.lines(about: result) { Output.notice(line) }
        Output.notice(notices.advice(after: result, took: .now - start))
        if plain.spec.localFolder != nil { Output.notice(notices.line(about: plan.exclusions)) }
        if let cache, let id = plain.id { caches?.record(cache, for: id) }
        guard result.tree.entryCount > 0 else { return nil }
        try await TreeUpload.copy(result.tree, ack: plain.ack, api)
        return result.tree
    }
}
