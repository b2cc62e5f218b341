import ArgumentParser
import ControlAPI
import FileTrees
import Model

/// `client cp`: copies files from a task to this machine.
struct CopyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cp", abstract: "Copy files from a task to this machine.",
        discussion: """
            Copies the files that an ended task has kept of /work, or the current files of a \
            running task. PATH is a file, a folder or a quoted glob, relative to /work. Without \
            PATH, all of the task's outputs are copied. A PATH in a folder of --checkpoint comes \
            from the newest checkpoint, also while the task is queued or its node is gone. \
            'client status' shows the older checkpoint and the set-aside folders for --from, and \
            what earlier attempts have left for --attempt.

            If the destination is a folder or ends with '/', PATH is copied into it; otherwise \
            the copy gets that name. Missing folders are created. A local file that has changed \
            since the task was submitted is kept, and the task's version is saved as NAME.task. \
            Any other is replaced; unless it was sent to the task or comes from an earlier \
            download, its old version is kept in .magpie/replaced. Once you have copied all \
            of your task's results they count as fetched, and nodes may remove them for room.

            An array gives the files of all its chunks that have ended, merged. If several wrote \
            the same path, the other versions are saved as NAME.task-INDEX. ID_17 gives the files \
            of member 17, and of the other members of its chunk. The files of a task with --nodes \
            are merged in the same way, unless --rank names one rank.

            Examples:
              client cp $id: results/
              client cp "${id}_17": results/
              client cp build:out/app .
              client cp build:'out/*.csv' tables/
              client cp train:progress.log - | tail
              client cp --attempt 1 train:frames .
            """)

    @OptionGroup var common: CommonOptions
    @Flag(
        name: [.short, .long],
        help: "Replace local files even if they have changed; the old versions are kept.")
    var force = false
    @OptionGroup var rank: RankOption
    @Option(
        help: ArgumentHelp(
            "Copy from this checkpoint or set-aside folder, as named by 'client status'.",
            valueName: "name"))
    var from: String?
    @Option(
        help: ArgumentHelp(
            "Copy what this attempt has left. A checkpoint folder comes only if PATH lies in it.",
            valueName: "number"))
    var attempt: Int?
    @Argument(
        help: ArgumentHelp(
            "Task name, ID, or a unique prefix or suffix of the ID; then a colon and the path.",
            valueName: "task:[path]"))
    var source: String
    @Argument(help: "Local file or folder, or - to write one file to standard output.")
    var destination: String

    func validate() throws {
        _ = try parts()
        guard from == nil || attempt == nil && rank.number == nil else {
            throw ValidationError(
                "--from names a checkpoint of the whole task; omit --attempt and --rank.")
        }
    }

    /// The task and the path that `source` names.
    func parts() throws -> (task: String, path: String) {
        func split(_ word: String) -> (task: String, path: String)? {
            let fields = word.fields(separatedBy: ":")
            guard fields.count > 1, !fields[0].isEmpty, !fields[0].utf8.contains(UInt8(ascii: "/"))
            else { return nil }
            return (fields[0], fields.dropFirst().joined(separator: ":"))
        }
        guard let (task, path) = split(source) else {
            throw ValidationError(
                split(destination) != nil
                    ? "Files can only be copied from a task: client cp TASK:[PATH] DEST. To send "
                        + "files, use 'client run --upload'."
                    : "'\(source)' is not TASK:[PATH]. For all files of a task, end with a colon, "
                        + "as in: client cp TASK: DEST")
        }
        guard !destination.isEmpty else { throw ValidationError("The destination is empty.") }
        do {
            if !path.isEmpty { _ = try TreePath(path) }
        } catch {
            throw ValidationError(error.description)
        }
        return (task, path)
    }

    func run() async throws {
        let (name, path) = try parts()
        try await reporting {
            let api = BlobAPI(connection: try Connection(common.node))
            let task = try await api.connection.findTask(name)
            if task.spec == nil, let submitter = task.submitter {
                throw ClientFailure(
                    "task \(task.id) belongs to \(submitter), and the role user may copy only its "
                        + "own files; ask the owner or an administrator")
            }
            try rank.check(task)
            var notices: [String] = []
            if from == nil, attempt == nil, destination != "-",
                try task.checkpoint(holding: path) == nil
            {
                let start = DownloadGlobs.literalStart(of: try TreePath(path))
                notices = await StoppedAttempts(api: api, task: task, path: start).notices()
            }
            // Also where only an earlier attempt has the path.
            defer { for notice in notices { Output.error(notice) } }
            let isWhole = path.isEmpty && from == nil && attempt == nil && rank.number == nil
            let comparison = isWhole ? LocalComparison(copying: task, to: destination) : nil
            guard let found = try await copyMerged(path, of: task, api, comparison) else {
                return try comparison?.finish() ?? ()
            }
            do {
                try await copy(path, from: found, api, comparison)
            } catch let error as ServerError where error.code == "not_found" {
                guard let cause = task.results?.absence, attempt == nil else { throw error }
                throw ClientFailure("task \(task.id) no longer has those files: \(cause)")
            }
        }
    }

    private func copy(
        _ path: String, from found: TaskTree, _ api: BlobAPI, _ comparison: LocalComparison?
    ) async throws {
        let (task, name) = (found.task, try parts().task)
        let download = TreeDownload(
            api: api, tree: found.digest, task: task, force: force, comparison: comparison)
        if destination != "-" { download.interruption.begin() }
        let (isAtHome, isEmpty) = try await download.read { [destination] manifest, source in
            let selection = try FileSelection(
                path.isEmpty ? .all(patterns: []) : .path(path), in: manifest, from: source,
                omitting: found.omission)
            if selection.omitsGit {
                Output.error(LocalMerge.gitMessage(for: name))
            }
            // Outputs that are only bytecode leave nothing to wait for.
            guard selection.entryCount > 0 else {
                return (selection.isWhole && !selection.omitsGit, true)
            }
            if let notice = found.notice { Output.error(notice) }
            guard destination != "-" else {
                try CopyCommand.show(selection, of: manifest, from: source)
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
        // With --attempt, a checkpoint folder is left out.
        if isAtHome, task.isTerminal, attempt == nil || found.omission.folders.isEmpty {
            await FetchedResults.report(found.digest, of: task.id, api.connection)
        }
        if isEmpty { throw found.absence(of: path) }
    }

    /// Copies the files of several ranks or chunks; where one tree has them, returns that instead.
    private func copyMerged(
        _ path: String, of task: TaskView, _ api: BlobAPI, _ comparison: LocalComparison?
    ) async throws -> TaskTree? {
        if let from { return try TaskTree(task.checkpoint(named: from, api.connection), of: task) }
        let ranks: RankCopy?
        if let attempt {
            let outputs = try task.outputs(ofAttempt: attempt, api.connection)
            guard task.ranks != nil else {
                return try TaskTree(outputs[0], ofAttempt: attempt, of: task, path: path)
            }
            ranks = try RankCopy(
                outputs, ofAttempt: attempt, of: task, only: rank.number, path: path, api)
        } else {
            ranks = try await RankCopy(of: task, only: rank.number, path: path, api)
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
            Output.error(
                "client: part of \(file.path) is in its journal; to get both, copy it to a folder")
        }
        try manifest.readFile(file.path, from: source) { bytes in
            // A failure to write is reported at the exit.
            (try? Output.deliver(bytes, to: 1)) != nil
        }
    }
}
