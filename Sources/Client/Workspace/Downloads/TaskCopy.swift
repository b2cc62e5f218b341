import Glibc
package import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Copies files of a task, an array or ranks to this machine, as `client cp` does.
package struct TaskCopy {
    /// Whether local files that have changed are replaced.
    package var force = false
    /// The checkpoint to copy from.
    package var from: String?
    /// The only attempt, and the only rank, to copy from.
    package var attempt, rank: Int?
    private let name, path, destination: String
    private let api: BlobAPI

    /// Takes the task as the user named it; an empty path means all outputs, and `-` standard output.
    package init(of name: String, path: String = "", to destination: String, _ node: Connection) {
        (self.name, self.path, self.destination, api) = (name, path, destination, BlobAPI(node))
    }

    /// Copies to where an attached run would have put the files.
    package init(of name: String, path: String, _ node: Connection) async throws {
        let task = try await node.findTask(name)
        let here = LocalPath(".").resolved ?? "/"
        var top = "."
        if let sent = task.spec?.resultFolder, sent != here {
            // The path is the submitter's word, and may be one of another machine.
            guard LocalPath(sent).type == S_IFDIR, try await node.access().name == task.submitter,
                try UploadCacheFolder()?.origins(for: task.id).knowsUpload == true
                    || Project.find()?.top == sent
            else {
                throw ClientFailure(
                    "task \(task.id) was sent from \(sent) by another user or machine, or that folder is gone; "
                        + "name a destination, as in: client cp \(Shell.quoted("\(name):\(path)")) ."
                )
            }
            top = here.lies(in: sent) ? LocalPath(sent).way(from: here) : sent
            if top == sent { Output.notice("copying to \(sent), from where the task was sent") }
        }
        let whole = try TreePath(path)
        guard !"\(whole)".lies(in: ".git") else {
            throw ClientFailure("cp: the task's .git would replace yours; name a destination")
        }
        let start = DownloadGlobs.literalStart(of: whole)
        let folder = start == whole && !path.hasSuffix("/.") ? whole.parent : start
        let origins = UploadCacheFolder()?.origins(for: task.id) ?? FileOrigins()
        if let link = NamedLinks.foreignLink(toward: folder, in: top, origins) {
            throw ClientFailure(
                "cp: the link \(LocalPath(link).way(from: here)) leaves the folder, and a task has "
                    + "made it or had its own copy; name a destination, as in: client cp "
                    + "\(Shell.quoted("\(name):\(path)")) .")
        }
        self.init(of: task.id, path: path, to: folder.isRoot ? top : "\(top)/\(folder)/", node)
    }

    /// Copies, and tells the user what was kept or left out.
    package func run() async throws {
        let task = try await api.connection.findTask(name)
        if task.spec == nil, let submitter = task.submitter {
            throw ClientFailure(
                "task \(task.id) belongs to \(submitter), and the role user may copy only its "
                    + "own files; ask the owner or an administrator")
        }
        try task.check(rank: rank)
        if from == nil, attempt == nil, let number = task.results?.completeAttempt {
            Output.notice(
                "task \(task.id) ended as \(task.state), but attempt \(number) had completed; "
                    + "copying the files of that attempt")
            var complete = self
            complete.attempt = number
            return try await complete.run()
        }
        if destination != "-" {
            let name = path.hasSuffix("/.") ? nil : LocalPath(path).names.last
            NamedLinks.add(on: "\(destination)/\(name ?? "")")
        }
        var notices: [String] = []
        if from == nil, attempt == nil, destination != "-",
            try task.checkpoint(holding: path) == nil
        {
            let start = DownloadGlobs.literalStart(of: try TreePath(path))
            notices = await StoppedAttempts(api: api, task: task, path: start).notices()
        }
        // Also where only an earlier attempt has the path.
        defer { for notice in notices { Output.error(notice) } }
        let isWhole = path.isEmpty && from == nil && attempt == nil && rank == nil
        let comparison = isWhole ? LocalComparison(copying: task, to: destination) : nil
        guard let found = try await copyMerged(task, comparison) else {
            return try comparison?.finish() ?? ()
        }
        do {
            try await copy(found, comparison)
        } catch let error as ServerError where error.code == .notFound {
            guard let cause = task.results?.absence, attempt == nil else { throw error }
            throw ClientFailure("task \(task.id) no longer has those files: \(cause)")
        }
    }

    private func copy(_ found: TaskTree, _ comparison: LocalComparison?) async throws {
        let task = found.task
        let download = TreeDownload(
            api: api, tree: found.digest, task: task, force: force, comparison: comparison)
        if destination != "-" { download.interruption.begin() }
        let omission =
            found.borrowed == nil
            ? nil
            : try await download.read { [path] in
                try KeptFilesView.omission(from: .init(path), in: $0, $1)
            }
        let (isAtHome, isEmpty) = try await download.read { [destination] manifest, source in
            let selection = try FileSelection(
                .init(path), in: manifest, from: source, omitting: found.omission)
            if selection.omitsGit {
                Output.error(LocalMerge.gitMessage(for: name))
            }
            // Outputs that are only bytecode leave nothing to wait for.
            guard selection.entryCount > 0 else {
                return (selection.isWhole && !selection.omitsGit, true)
            }
            if let notice = found.notice { Output.error(notice) }
            guard destination != "-" else {
                try Self.show(selection, of: manifest, from: source)
                return (false, false)
            }
            let isCopied = try download.merge(selection, from: source, into: destination)
            try comparison?.finish()
            guard isCopied, !selection.omitsGit else {
                if selection.isWhole, task.results?.isAwaited == true {
                    Output.error(LocalMerge.leftOutMessage(for: task.id))
                }
                return (false, false)
            }
            return (selection.isWhole, false)
        }
        if let omission { throw ClientFailure(omission) }
        // With --attempt, a checkpoint folder is left out. A borrowed tree has only what the path may select.
        if isAtHome, task.isTerminal, attempt == nil || found.omission.folders.isEmpty,
            found.borrowed == nil || path.isEmpty
        {
            let name = found.borrowed?.kept.flatMap { BlobDigest($0.name) }
            await FetchedResults.report(name ?? found.digest, of: task.id, api.connection)
        }
        if isEmpty { throw found.absence(of: path) }
    }

    /// Copies the files of several ranks or chunks; where one tree has them, returns that instead.
    private func copyMerged(_ task: TaskView, _ comparison: LocalComparison?) async throws
        -> TaskTree?
    {
        if let from { return try TaskTree(task.checkpoint(named: from, api.connection), of: task) }
        let ranks: RankCopy?
        if let attempt {
            let outputs = try task.outputs(ofAttempt: attempt, api.connection)
            guard task.ranks != nil else {
                return try await TaskTree(
                    outputs[0], ofAttempt: attempt, of: task, path: path, api.connection)
            }
            ranks = try await RankCopy(
                outputs, ofAttempt: attempt, of: task, only: rank, path: path, api)
        } else {
            ranks = try await RankCopy(of: task, only: rank, path: path, api)
        }
        if let ranks {
            guard destination != "-" else { return try await ranks.onlyTree() }
            try await ranks.copy(into: destination, force: force, comparison)
        } else if let comparison, task.outputs?.marks != nil, task.outputs?.files == nil,
            task.checkpoint == nil
        {
            try await comparison.add(marksOf: task.outputs, api)
        } else if task.array == nil {
            return try await TaskTree.find(of: task, path: path, api.connection)
        } else {
            let array = ArrayCopy(api: api, array: task, path: path)
            guard destination != "-" else {
                return TaskTree(digest: try await array.onlyTree(), task: task)
            }
            try await array.copy(into: destination, force: force, comparison)
        }
        return nil
    }

    private static func show(
        _ selection: FileSelection, of manifest: TreeManifest, from source: BlobDownloader
    ) throws {
        guard selection.fileCount == 1, let file = selection.lastFile else {
            throw ClientFailure(
                "cp: '-' takes one file, but \(selection.fileCount) are selected; name one, or "
                    + "copy them to a folder")
        }
        guard file.kind == .file else {
            let target = String(decoding: file.linkTarget, as: UTF8.self)
            throw ClientFailure("cp: \(file.path) is a link to \(target), not a regular file")
        }
        if selection.hasRowsInJournal {
            Output.notice(
                "part of \(file.path) is in its journal; to get both, copy it to a folder")
        }
        try manifest.readFile(file.path, from: source) { bytes in
            // A failure to write is reported at the exit.
            (try? Output.deliver(bytes, to: 1)) != nil
        }
    }
}

extension SpecView {
    /// The submitter's folder that stands for `/work`.
    package var resultFolder: String? { localPaths?.first ?? localFolder }
}
