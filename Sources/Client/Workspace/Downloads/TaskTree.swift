import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// The tree from which `client cp` reads: outputs, a checkpoint, or a snapshot while the task runs.
struct TaskTree: Sendable {
    let digest: BlobDigest
    let task: TaskView
    /// The checkpoint that the tree is, if it is one.
    var checkpoint: CheckpointView?
    /// The attempt whose outputs it is, if the user chose one.
    var attempt: Int?
    var omission = PathOmission()
    /// The outputs for which it stands, if their node keeps them without storing them.
    var borrowed: OutputsView?

    /// How long a failed snapshot is repeated: a task that is ending stores its outputs first.
    static let endingMax: Duration = .seconds(20)

    /// Finds the tree that holds `path`, which is empty for all outputs.
    ///
    /// - Throws: `ClientFailure` that says why the task has no files.
    static func find(of task: TaskView, path: String, _ connection: Connection) async throws
        -> TaskTree
    {
        if let checkpoint = try task.checkpoint(holding: path) {
            return try TaskTree(checkpoint, of: task)
        }
        var task = task
        let begin = ContinuousClock.now
        while task.state == .running, task.spec?.files != nil {
            do {
                return try await snapshot(of: task, path: path, connection)
            } catch let error as ServerError {
                let mayBeEnding = [.unavailable, .conflict, .overloaded].contains(error.code)
                task = try await connection.task(task.id, waiting: mayBeEnding ? 1 : 0)
                guard task.state == .running else { break }
                guard mayBeEnding else { throw error }
                guard ContinuousClock.now - begin >= endingMax else { continue }
                // Its node may be gone.
                guard let checkpoint = task.checkpoint, checkpoint.coversWork else { throw error }
                return try TaskTree(checkpoint, of: task)
            }
        }
        if let outputs = task.outputs, let cause = outputs.error {
            do {
                return try await TaskTree(borrowing: outputs, of: task, path: path, connection)
            } catch let error as ServerError where error.code != .unavailable {
                let subject = "task \(task.id) could not store its files: \(cause)"
                if error.code == .notFound, path.isEmpty { throw ClientFailure(subject) }
                let detail =
                    error.message == cause ? "" : "; reading them failed too: \(error.message)"
                throw ClientFailure(
                    "\(subject)\(detail); a single file or folder may still be copied: "
                        + "client cp \(task.id):PATH .")
            }
        }
        if let checkpoint = task.checkpoint {
            // What such a task has not among its outputs, it has deleted or was not asked for.
            let isWhole = checkpoint.coversWork && task.state == .complete
            if task.outputs?.files == nil && !isWhole || task.outputs?.lost == true {
                return try TaskTree(checkpoint, of: task)
            }
        }
        if let outputs = task.outputs, outputs.kept != nil {
            return try await TaskTree(borrowing: outputs, of: task, path: path, connection)
        }
        if let problem = problem(of: task) { throw ClientFailure("task \(task.id) \(problem)") }
        guard let files = task.outputs?.files else { throw absence(of: path, in: task) }
        return TaskTree(digest: try files.tree().digest, task: task)
    }

    /// Why nothing can be copied from a task that does not run, whatever the path.
    static func problem(of task: TaskView) -> String? {
        if task.spec?.files == nil, task.outputs?.files == nil {
            return "has no files: only a task that is run with --here, --upload or --download "
                + "has a /work folder"
        }
        if !task.isTerminal {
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
        if task.state == .lost, task.outputs?.files == nil {
            return "was lost before its files were stored; run it again"
        }
        return nil
    }

    /// The error for a path that selects nothing.
    func absence(of path: String) -> ClientFailure {
        if let attempt { return TaskTree.absence(of: path, inAttempt: attempt, of: task) }
        guard let checkpoint else { return TaskTree.absence(of: path, in: task) }
        let subject =
            checkpoint == task.checkpoint
            ? "the newest checkpoint" : "checkpoint \(checkpoint.name ?? checkpoint.time)"
        return ClientFailure(
            "\(subject) of task \(task.id) has no " + (path.isEmpty ? "files" : "file \(path)"))
    }

    /// The error for a path that selects nothing of one attempt.
    static func absence(of path: String, inAttempt attempt: Int, of task: TaskView) -> ClientFailure
    {
        let files = task.checkpointFolders.isEmpty ? "files" : "files outside the checkpoint"
        return ClientFailure(
            "attempt \(attempt) of task \(task.id) has left no "
                + (path.isEmpty ? files : "file \(path)"))
    }

    /// Says that the files are partial, or those of a checkpoint, which may be behind the task.
    var notice: String? {
        if let kept = borrowed?.kept, borrowed?.error == nil {
            return
                "client: copying the partial files of attempt \(kept.attempt) from \(kept.node); "
                + "some may be half-written"
        }
        let newer = task.outputs?.kept?.mention(of: task.id) ?? task.unreportedText
        return checkpoint.map {
            let time = CheckpointText.time(of: $0, now: .now)
            return "client: copying from the checkpoint of \(time)"
                + ($0.message.map { ", which is set aside: \($0)" } ?? "")
                + (newer.map { "; \($0)" } ?? "")
        }
    }

    /// The error for a path that selects nothing of a task.
    static func absence(of path: String, in task: TaskView) -> ClientFailure {
        let subject = "task \(task.id) has no " + (path.isEmpty ? "output files" : "file \(path)")
        guard task.isTerminal else { return ClientFailure("\(subject) yet") }
        let kept =
            task.spec?.files?.download.map {
                "the files that match --download \($0.map(Shell.quoted).joined(separator: ", "))"
            } ?? "the files that it created or changed in /work"
        return ClientFailure("\(subject); it keeps only \(kept)")
    }

    private static func snapshot(
        of task: TaskView, path: String, _ connection: Connection
    ) async throws -> TaskTree {
        let view = try await snapshot(of: task.id, rank: nil, path: path, connection)
        return TaskTree(digest: try view.tree().digest, task: task)
    }

    /// Has the node of a task or rank store the files that `path` may select.
    static func snapshot(
        of task: String, rank: Int?, attempt: Int? = nil, path: String, _ connection: Connection
    ) async throws -> TreeView {
        let start =
            path.isEmpty ? nil : DownloadGlobs.literalStart(of: try TreePath(path)).description
        return try await connection.snapshot(of: task, rank: rank, attempt: attempt, below: start)
    }
}

extension TaskTree {
    /// Takes a checkpoint or a set-aside folder.
    init(_ checkpoint: CheckpointView, of task: TaskView) throws {
        self.init(
            digest: try checkpoint.files.tree().digest, task: task, checkpoint: checkpoint,
            omission: checkpoint.marks)
    }

    /// Takes what an attempt of a task without ranks has left.
    init(
        _ outputs: OutputsView, ofAttempt attempt: Int, of task: TaskView, path: String,
        _ connection: Connection
    ) async throws {
        if outputs.kept != nil {
            try await self.init(borrowing: outputs, of: task, path: path, connection)
            // With their checkpoint folder, which is newer than any checkpoint of that attempt.
            self.attempt = attempt
            return
        }
        guard let files = outputs.files else {
            guard let cause = outputs.attemptLoss else {
                throw TaskTree.absence(of: path, inAttempt: attempt, of: task)
            }
            throw ClientFailure(
                "the files of attempt \(attempt) of task \(task.id) are missing: \(cause)")
        }
        self.init(
            digest: try files.tree().digest, task: task, attempt: attempt,
            omission: try StoppedAttempts.omission(for: path, of: task))
    }
}
