import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Finds the parts of a task's results: outputs, a checkpoint, an earlier attempt's files, or
/// snapshots of folders that are still on their nodes.
struct TaskResults {
    /// Which results are wanted.
    struct Choice {
        /// The file, folder or glob; empty for all outputs.
        var path = ""
        var checkpoint: String?
        var attempt, rank: Int?
        /// Whether the task's uploaded inputs are wanted instead of its results.
        var isInputs = false
        /// The `--download` patterns; set only for an attached run, which takes no snapshots.
        var runPatterns: [String]?
        /// Whether the files of the task's home that are no outputs are wanted too.
        var takesUnnamed = false
    }

    /// The task, read again if it ended during a snapshot.
    private(set) var task: TaskView
    /// The parts in the order in which they are merged; empty for an array.
    private(set) var parts: [ResultPart] = []
    /// If the task is a retry of an array, its own chunks plus those of the earlier arrays;
    /// otherwise `nil`.
    private(set) var retry: RetryChunks?

    private let choice: Choice
    private let api: BlobAPI
    private let snapshots: FolderSnapshots
    /// The checkpoint being copied, if it is the only part.
    private var checkpoint: CheckpointView?

    /// Finds the parts of the task's results that `choice` selects.
    ///
    /// - Throws: `ClientFailure` that says why the task has no files.
    init(of task: TaskView, _ choice: Choice, _ api: BlobAPI) async throws {
        (self.task, self.choice, self.api) = (task, choice, api)
        snapshots = FolderSnapshots(of: task.id, path: choice.path, api.connection)
        if choice.isInputs {
            let files = try await api.connection.inputs(of: task.id)
            parts = [ResultPart(writer: .task, files: files, isExcerpt: true, isInputs: true)]
        } else if let name = choice.checkpoint {
            take(try task.checkpoint(named: name))
        } else if choice.runPatterns == nil, task.spec?.files == nil, task.outputs?.files == nil,
            task.outputs?.kept == nil, choice.attempt == nil,
            task.array == nil || task.results == nil
        {
            throw ClientFailure(
                "task \(task.id) has no files: only a task that is run with --here, --upload or "
                    + "--download has a /work folder")
        } else if let attempt = choice.attempt {
            try await takeAttempt(attempt)
        } else if task.array != nil {
            if task.array?.retryOf != nil { retry = try await RetryChunks(task, api.connection) }
        } else if choice.rank ?? 0 == 0, let holder = try task.checkpoint(holding: choice.path) {
            take(holder)
            parts[0].standsIn = true
        } else {
            try await takeLatest()
        }
    }

    /// Passes all result parts to `handle`; for an array, each call gets a batch of ended chunks.
    func forEachBatch(_ handle: ([ResultPart]) async throws -> Void) async throws {
        guard task.array != nil, !choice.isInputs else {
            return try await handle(parts + unnamed(in: parts))
        }
        let replacements = try retry?.replacements() ?? [:]
        var notices = FileNotices()
        func take(_ chunks: [ChunkView]) async throws {
            notices.show(chunks)
            var parts = chunks.map { ResultPart($0, of: task.id) }
            for (index, part) in parts.enumerated() {
                parts[index].replacedBy = part.resultDigest.flatMap { replacements[$0] } ?? []
                parts[index].isInherited = index < retry?.inheritedCount ?? 0
            }
            try await handle(parts.filter { $0.unstored == nil } + unnamed(in: parts))
            for part in parts where part.unstored != nil {
                try await handle([try await snapshots.borrowing(part)])
            }
        }
        if let retry { return try await take(retry.chunks) }
        try await task.forEachEndedChunk(api.connection, take)
    }

    /// The wanted parts with files of the task's home that `parts` hold beside their outputs.
    func unnamed(in parts: [ResultPart]) -> [ResultPart] {
        choice.takesUnnamed ? parts.compactMap(\.unnamedHomeFiles) : []
    }

    /// The error for a path that selects nothing.
    var absence: ClientFailure {
        let path = choice.path
        func noun(_ all: String) -> String { path.isEmpty ? all : "file \(path)" }
        if choice.isInputs { return ClientFailure("task \(task.id) was sent no \(noun("files"))") }
        if let attempt = choice.attempt {
            let all = task.checkpointFolders.isEmpty ? "files" : "files outside the checkpoint"
            return ClientFailure("attempt \(attempt) of task \(task.id) has left no \(noun(all))")
        }
        if let checkpoint {
            let subject =
                checkpoint == task.checkpoint
                ? "the newest checkpoint" : "checkpoint \(checkpoint.name ?? checkpoint.time)"
            return ClientFailure("\(subject) of task \(task.id) has no \(noun("files"))")
        }
        let subject = "task \(task.id) has no \(noun("output files"))"
        guard task.isTerminal else {
            let hint = task.array == nil ? "" : "; for the files of running members, add --follow"
            return ClientFailure("\(subject) yet\(hint)")
        }
        let kept =
            task.spec?.files?.download.map {
                "the files that match --download \($0.map(Shell.quoted).joined(separator: ", "))"
            } ?? "the files that it created or changed in /work"
        let isSent = !path.isEmpty && task.spec?.files?.inputs != nil
        return ClientFailure(
            "\(subject); it keeps only \(kept)"
                + (isSent ? "; for a file that was sent, add --inputs" : ""))
    }

    private mutating func take(_ checkpoint: CheckpointView) {
        parts = [ResultPart(writer: .task)]
        replaceFirst(by: checkpoint)
    }

    private mutating func replaceFirst(by checkpoint: CheckpointView) {
        parts[0].replaceFiles(by: checkpoint)
        let time = CheckpointText.time(of: checkpoint, now: .now)
        guard parts[0].writer == .task else {
            return parts[0].notice = "copying rank 0's files from the checkpoint of \(time)"
        }
        self.checkpoint = checkpoint
        let newer = task.outputs?.kept?.mention(of: task.id) ?? task.unreportedText
        parts[0].notice =
            "copying from the checkpoint of \(time)"
            + (checkpoint.message.map { ", which is set aside: \($0)" } ?? "")
            + (newer.map { "; \($0)" } ?? "")
    }

    private mutating func takeAttempt(_ number: Int) async throws {
        // An old attempt's checkpoint folder is stale: copy it only if the user names it.
        let path = try TreePath(choice.path)
        let stale = task.checkpointFolders.filter { !$0.contains(path) }
        for (rank, outputs) in try task.outputs(ofAttempt: number).enumerated()
        where choice.rank ?? rank == rank {
            var part = ResultPart(task.ranks == nil ? .task : .rank(rank), outputs)
            part.attempt = number
            if outputs.kept != nil {
                // A folder kept on the node is newer than the checkpoints, so copy all of it.
                part.loss = outputs.attemptLoss
                parts.append(try await snapshots.borrowing(part))
                continue
            }
            (part.omission.folders, part.isExcerpt, part.unstored) = (stale, !stale.isEmpty, nil)
            if part.files == nil { part.loss = outputs.attemptLoss }
            if part.writer == .task, let loss = part.loss {
                throw ClientFailure(
                    "the files of attempt \(number) of task \(task.id) are missing: \(loss)")
            }
            parts.append(part)
        }
    }

    private mutating func takeLatest() async throws {
        let isCopy = choice.runPatterns == nil
        let hasRun = task.state == .running || task.isTerminal
        parts = hasRun ? task.storedParts : [ResultPart(writer: .task)]
        parts.removeAll { part in part.share.map { choice.rank ?? $0.number != $0.number } ?? false
        }
        for index in parts.indices where isCopy && task.isRunning(parts[index].writer) {
            parts[index] = try await snapshots.ofRunning(parts[index], in: &task)
        }
        let checkpoint = choice.rank ?? 0 == 0 ? task.checkpoint : nil
        // Prefer a checkpoint to an attempt's partial files, which may be half-written.
        if isCopy, checkpoint == nil || parts.contains(where: { $0.unstored?.error != nil }) {
            for index in parts.indices {
                parts[index] = try await snapshots.borrowing(parts[index])
            }
        }
        if let name = checkpoint?.name, parts.first?.unstored?.error != nil,
            let notice = parts[0].notice
        {
            parts[0].notice =
                "\(notice); for its checkpoint, run: client cp --from \(name) \(task.id): ."
        }
        if let checkpoint, !parts.isEmpty, standsIn(checkpoint, for: parts[0]) {
            replaceFirst(by: checkpoint)
            parts[0].standsIn = true
        } else if isCopy, parts.first?.writer == .task, let problem {
            throw ClientFailure("task \(task.id) \(problem)")
        }
        if parts.first?.writer == .rank(0), choice.rank == nil { try await takeMergedFolders() }
    }

    /// Whether the newest checkpoint is taken in place of the outputs of the task or of rank 0.
    private func standsIn(_ checkpoint: CheckpointView, for part: ResultPart) -> Bool {
        guard part.files == nil || part.writer == .task && task.outputs?.lost == true else {
            return false
        }
        if let patterns = choice.runPatterns { return patterns.isEmpty && task.state != .complete }
        // With `--checkpoint .`, empty outputs can be correct: the task may have deleted its files,
        // or none were requested.
        let isCurrent =
            checkpoint.coversWork && part.files == nil && part.loss == nil
            && (task.state == .complete || task.state == .running && part.writer != .task)
        return !isCurrent
    }

    /// Why no files at all can be copied from a single-node task; `nil` if copying may work.
    private var problem: String? {
        if task.state == .running || parts[0].unstored != nil { return nil }
        if !task.isTerminal {
            if let last = task.attempts.last, last.requeued == true {
                return "waits to start again; for its files so far, add: --attempt \(last.attempt)"
            }
            return "has not started, so it has no files yet; see: client why \(task.id)"
        }
        if task.outputs?.lost == true {
            if let cause = task.results?.absence { return "no longer has its files: \(cause)" }
            return "has lost its files: no reachable node has them; try again when the node "
                + "that ran it is back, or run the task again"
        }
        if let node = task.unreportedNodes {
            return "ended while its node, \(node), was out of reach; its files can be copied when "
                + "that node is back"
        }
        guard task.state == .lost, parts[0].files == nil else { return nil }
        return "was lost before its files were stored; run it again"
    }

    /// If the ranks' files are merged into one checkpoint, takes the checkpoint folders from that
    /// merged copy only.
    ///
    /// A rank's own folder may have stale or half-written files. Once the task has ended, rank 0's
    /// outputs contain the merged folder.
    private mutating func takeMergedFolders() async throws {
        guard let newest = task.checkpoint, task.setAside != nil, !task.lacksFinalCheckpoint,
            task.checkpointRemark?.cause != CheckpointRemark.Cause.rankZeroOnly.rawValue
        else { return }
        var omission = PathOmission(folders: task.checkpointFolders)
        let start = DownloadGlobs.literalStart(of: try TreePath(choice.path))
        if newest.coversWork {
            guard task.isTerminal, newest.final, parts[0].files != nil,
                newest.token == task.attempts.last(where: { $0.started != nil })?.token
            else { return }
            omission.files =
                try await PartReader(api).read(parts[0]) { manifest, source in
                    var files: Set<TreePath> = []
                    try manifest.forEachEntry(from: source) {
                        if $0.kind != .folder { files.insert($0.path) }
                    }
                    return files
                } ?? []
        } else if !task.isTerminal, parts[0].files != newest.files,
            omission.folders.contains(where: start.contains)
        {
            let time = CheckpointText.time(of: newest, now: .now)
            let notice = "copying the checkpoint folders from the checkpoint of \(time)"
            parts.insert(
                ResultPart(
                    writer: .rank(0), files: newest.files, notice: notice, isCheckpoint: true),
                at: 0)
        }
        for index in parts.indices.dropFirst() { parts[index].omission = omission }
    }
}
