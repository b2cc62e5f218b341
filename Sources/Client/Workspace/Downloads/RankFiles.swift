import APIClient
import Console
package import ControlAPI
import FileTrees
import Model

/// The files that a task's ranks have left, and those that are missing.
package struct RankFiles {
    /// The files of each rank that has some.
    var trees: [Int: TreeView] = [:]
    /// The marks of each rank that has some.
    private var marks: [Int: TreeView] = [:]
    /// Why the files of a rank cannot be had.
    var causes: [Int: String] = [:]
    /// The ranks whose nodes keep their files without storing them.
    private var kept: [Int: KeptFilesView] = [:]
    /// What is left out of each rank's files.
    private(set) var omissions: [Int: PathOmission] = [:]
    /// The checkpoint that stands for the folders of ranks that still run.
    private(set) var checkpoint: TreeView?

    /// How many ranks get a sentence about their missing files.
    private static let lossesShownMax = 20

    /// Takes what all ranks have stored, or `only` one; the task must have a `/work`.
    package init(of task: TaskView, only: Int? = nil) {
        for rank in task.ranks ?? [] where only ?? rank.rank == rank.rank {
            marks[rank.rank] = rank.outputs?.marks
            let hasResult = rank.ended != nil && ![.lost, .running].contains(rank.state)
            kept[rank.rank] = rank.outputs?.kept
            let command = "client cp --rank \(rank.rank) \(task.id):"
            if let files = rank.outputs?.kept {
                causes[rank.rank] =
                    "they were not stored\(rank.outputs?.error.map { ": \($0)" } ?? ""); they "
                    + files.whereabouts + (files.isThere ? "; to get them, run: \(command) ." : "")
            } else if let error = rank.outputs?.error {
                causes[rank.rank] =
                    "they were not stored: \(error); to rescue some, run: \(command)PATH ."
            } else if rank.outputs?.lost == true {
                causes[rank.rank] = task.lossText
            } else if let files = rank.outputs?.files {
                trees[rank.rank] = files
            } else if task.isTerminal, task.started != nil, !hasResult {
                causes[rank.rank] = "it was lost, or its node has not reported them"
            }
        }
    }

    /// Takes what the ranks of one attempt have left, or `only` one.
    init(_ outputs: [OutputsView], only: Int?, omitting omission: PathOmission) {
        for (rank, outputs) in outputs.enumerated() where only ?? rank == rank {
            trees[rank] = outputs.files
            causes[rank] = outputs.attemptLoss
            kept[rank] = outputs.kept
            if outputs.kept == nil { omissions[rank] = omission }
        }
    }

    /// Takes the files that the ranks' nodes keep, as far as `path` may select them.
    mutating func borrow(of task: TaskView, path: String, _ connection: Connection) async throws {
        for (rank, files) in kept.sorted(by: { $0.key < $1.key }) where files.isThere {
            do {
                trees[rank] = try await TaskTree.borrow(
                    files, of: task.id, rank: rank, path: path, connection)
                causes[rank] = nil
            } catch let error as ServerError {
                // A path that only other ranks have is no loss.
                causes[rank] = error.code == .notFound && !path.isEmpty ? nil : error.message
            }
        }
    }

    /// Has a checkpoint stand for rank 0, which has left no files.
    mutating func replaceRankZero(by checkpoint: CheckpointView) {
        (trees[0], kept[0]) = (checkpoint.files, nil)
        omissions[0] = checkpoint.marks
    }

    /// Takes the checkpoint folders from one tree, if the task's checkpoint is that of all ranks.
    ///
    /// A rank's own folder may have stale and half-written files. The merged one is among rank 0's
    /// outputs once the task has ended. Only what `path` may select is of interest.
    mutating func takeMergedFolders(of task: TaskView, path: TreePath = .root, _ api: BlobAPI)
        async throws
    {
        guard let newest = task.checkpoint, task.setAside != nil, !task.lacksFinalCheckpoint,
            task.checkpointRemark?.cause != CheckpointRemark.Cause.rankZeroOnly.rawValue
        else { return }
        var omission = PathOmission(folders: task.checkpointFolders)
        if newest.coversWork {
            guard task.isTerminal, newest.final, let tree = try trees[0]?.tree().digest,
                newest.token == task.attempts.last(where: { $0.started != nil })?.token
            else { return }
            let download = TreeDownload(api: api, tree: tree, task: task)
            omission.files = try await download.read { manifest, source in
                var files: Set<TreePath> = []
                try manifest.forEachEntry(from: source) {
                    if $0.kind != .folder { files.insert($0.path) }
                }
                return files
            }
        } else if !task.isTerminal, trees[0] != newest.files,
            omission.folders.contains(where: path.contains)
        {
            checkpoint = newest.files
            omissions[0] = omission
        }
        for rank in trees.keys where rank > 0 { omissions[rank] = omission }
    }

    /// The size of all trees; `nil` if there is none.
    package var total: TreeView? {
        guard !trees.isEmpty else { return nil }
        return TreeView(
            digest: nil, sizeBytes: trees.values.reduce(0) { $0 &+ $1.sizeBytes },
            entries: trees.values.reduce(0) { $0 &+ $1.entries })
    }

    /// Sentences about the files that are missing.
    package var losses: [String] {
        let more = causes.count - Self.lossesShownMax
        return causes.sorted { $0.key < $1.key }.prefix(Self.lossesShownMax)
            .map { "the files of rank \($0.key) are missing: \($0.value)" }
            + (more > 0 ? ["the files of \(more) more ranks are missing"] : [])
    }

    /// Prints `losses`, after the task's name if there are several; returns whether there are any.
    package func reportLosses(name: String? = nil) -> Bool {
        for loss in losses { Output.notice("\(name.map { "task \($0): " } ?? "")\(loss)") }
        return !causes.isEmpty
    }

    /// Merges the trees as if each rank were a chunk; the lowest rank gets a contested path.
    func merge(with download: ArrayDownload) async throws {
        download.isOfRanks = true
        func chunk(_ rank: Int, _ files: TreeView?, marks: TreeView? = nil) -> ChunkView {
            var chunk = ChunkView(number: rank, indices: "\(rank)", state: .complete)
            chunk.outputs = OutputsView(files: files)
            chunk.outputs?.marks = marks
            if files == trees[rank] { chunk.outputs?.kept = kept[rank] }
            return chunk
        }
        try await download.finishing {
            if let checkpoint { try await download.merge([chunk(0, checkpoint)]) }
            download.omissions = omissions
            let ranks = Set(trees.keys).union(marks.keys).sorted()
            try await download.merge(ranks.map { chunk($0, trees[$0], marks: marks[$0]) })
        }
    }
}
