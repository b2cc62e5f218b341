import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// `client cp` from a task with ranks: what those that have ended have stored, and snapshots of the rest.
struct RankCopy {
    private let api: BlobAPI
    private let task: TaskView
    /// What to take of each rank; empty for all.
    private let path: String
    private var files: RankFiles
    /// The attempt that the user chose.
    private var attempt: Int?

    /// Finds the files of all ranks, or of `only` one.
    ///
    /// The result is `nil` where `TaskTree` applies: no rank has run, or the checkpoint is wanted.
    init?(of task: TaskView, only: Int?, path: String, _ api: BlobAPI) async throws {
        guard let ranks = task.ranks, task.spec?.files != nil,
            task.state == .running || task.isTerminal
        else { return nil }
        let checkpoint = only ?? 0 == 0 ? task.checkpoint : nil
        if checkpoint != nil, try task.checkpoint(holding: path) != nil { return nil }
        (self.api, self.task, self.path) = (api, task, path)
        files = RankFiles(of: task, only: only)
        for rank in ranks where only ?? rank.rank == rank.rank {
            if !task.isTerminal && rank.mayRun
                || rank.outputs?.error != nil && rank.outputs?.kept == nil
            {
                try await snapshot(rank: rank.rank)
            }
        }
        // A checkpoint is whole, and partial files may not be.
        if task.checkpoint == nil || task.allOutputs.contains(where: { $0.error != nil }) {
            try await files.borrow(of: task, path: path, api.connection)
        }
        guard let checkpoint else { return }
        let time = CheckpointText.time(of: checkpoint, now: .now)
        // With `--checkpoint .`, a rank that is within reach has all that is still current.
        if files.trees[0] == nil,
            !checkpoint.coversWork || files.causes[0] != nil
                || task.isTerminal && task.state != .complete
        {
            files.replaceRankZero(by: checkpoint)
            Output.notice("copying rank 0's files from the checkpoint of \(time)")
        }
        guard only == nil else { return }
        try await files.takeMergedFolders(
            of: task, path: DownloadGlobs.literalStart(of: try TreePath(path)), api)
        guard files.checkpoint != nil else { return }
        Output.notice("copying the checkpoint folders from the checkpoint of \(time)")
    }

    /// Takes what the ranks of one attempt have left, or `only` one.
    init(
        _ outputs: [OutputsView], ofAttempt attempt: Int, of task: TaskView, only: Int?,
        path: String, _ api: BlobAPI
    ) async throws {
        (self.api, self.task, self.path) = (api, task, path)
        files = RankFiles(
            outputs, only: only, omitting: try StoppedAttempts.omission(for: path, of: task))
        self.attempt = attempt
        try await files.borrow(of: task, path: path, api.connection)
    }

    private var absence: ClientFailure {
        attempt.map { TaskTree.absence(of: path, inAttempt: $0, of: task) }
            ?? TaskTree.absence(of: path, in: task)
    }

    private var request: FileSelection.Request { .init(path) }

    /// Merges the files into a folder.
    func copy(into destination: String, force: Bool, _ comparison: LocalComparison?) async throws {
        let download = ArrayDownload(request, of: task.id, into: destination, api, force: force)
        download.hasEnded = task.isTerminal
        (download.comparison, download.patterns) = (comparison, task.spec?.files?.download)
        download.interruption.begin()
        try await files.merge(with: download)
        guard !files.reportLosses(), download.failureCount == 0 else { throw ClientExit(1) }
        guard download.chunkCount > 0 || download.hasDeletions else { throw absence }
    }

    /// The tree of the only rank that has files at the path.
    func onlyTree() async throws -> TaskTree {
        guard !files.reportLosses() else {
            throw ClientFailure("cp: to read the file of another rank, name that with --rank")
        }
        var found: TaskTree?
        let ranks = files.trees.map { ($0.value, files.omissions[$0.key] ?? PathOmission()) }
        for (tree, omission) in ranks + (files.checkpoint.map { [($0, PathOmission())] } ?? []) {
            let download = TreeDownload(api: api, tree: try tree.tree().digest, task: task)
            let count = try await download.read { [request] manifest, source in
                try FileSelection(request, in: manifest, from: source, omitting: omission).fileCount
            }
            guard count > 0 else { continue }
            guard found == nil else {
                throw ClientFailure(
                    "cp: '-' takes one file, but several ranks have one; name one with --rank, or "
                        + "copy them to a folder")
            }
            found = TaskTree(digest: download.tree, task: task, omission: omission)
        }
        guard let found else { throw absence }
        return found
    }

    /// Reads a rank's `/work`; if the rank ends meanwhile, takes what it has stored.
    private mutating func snapshot(rank: Int) async throws {
        let begin = ContinuousClock.now
        while true {
            do {
                files.trees[rank] = try await TaskTree.snapshot(
                    of: task.id, rank: rank, path: path, api.connection)
                return files.causes[rank] = nil
            } catch let error as ServerError {
                guard files.causes[rank] == nil else { return }
                // A path that only other ranks have is no loss.
                let isAbsent = error.code == .notFound && !path.isEmpty
                let now = try await api.connection.task(task.id, waiting: isAbsent ? nil : 1)
                if now.token == task.token,
                    now.ranks?.first(where: { $0.rank == rank })?.mayRun == false
                {
                    let stored = RankFiles(of: now, only: rank)
                    files.trees[rank] = stored.trees[rank]
                    return files.causes[rank] = stored.causes[rank]
                }
                if isAbsent { return }
                guard [.unavailable, .conflict, .overloaded].contains(error.code),
                    ContinuousClock.now - begin < TaskTree.endingMax
                else { return files.causes[rank] = error.message }
            }
        }
    }
}

extension RankView {
    fileprivate var mayRun: Bool { [.waiting, .claimed, .ready, .running].contains(state) }
}
