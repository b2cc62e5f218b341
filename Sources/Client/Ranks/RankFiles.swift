import ControlAPI

/// The files that a task's ranks have left, and those that are missing.
struct RankFiles {
    /// The files of each rank that has some.
    var trees: [Int: TreeView] = [:]
    /// Why the files of a rank cannot be had.
    var causes: [Int: String] = [:]

    /// How many ranks get a sentence about their missing files.
    private static let lossesShownMax = 20

    /// Takes what all ranks have stored, or `only` one; the task must have a `/work`.
    init(of task: TaskView, only: Int? = nil) {
        for rank in task.ranks ?? [] where only ?? rank.rank == rank.rank {
            let hasResult = rank.ended != nil && !["lost", "running"].contains(rank.state)
            if let error = rank.outputs?.error {
                causes[rank.rank] =
                    "they were not stored: \(error); to rescue some, run: client cp --rank "
                    + "\(rank.rank) \(task.id):PATH ."
            } else if rank.outputs?.lost == true {
                causes[rank.rank] = "no reachable node has them"
            } else if let files = rank.outputs?.files {
                trees[rank.rank] = files
            } else if task.isTerminal, task.started != nil, !hasResult {
                causes[rank.rank] = "it was lost, or its node has not reported them"
            }
        }
    }

    /// The size of all trees; `nil` if there is none.
    var total: TreeView? {
        guard !trees.isEmpty else { return nil }
        return TreeView(
            digest: nil, sizeBytes: trees.values.reduce(0) { $0 &+ $1.sizeBytes },
            entries: trees.values.reduce(0) { $0 &+ $1.entries })
    }

    /// Sentences about the files that are missing.
    var losses: [String] {
        let more = causes.count - Self.lossesShownMax
        return causes.sorted { $0.key < $1.key }.prefix(Self.lossesShownMax)
            .map { "the files of rank \($0.key) are missing: \($0.value)" }
            + (more > 0 ? ["the files of \(more) more ranks are missing"] : [])
    }

    /// Prints `losses`, after the task's name if there are several; returns whether there are any.
    func reportLosses(name: String? = nil) -> Bool {
        for loss in losses { Output.error("client: \(name.map { "task \($0): " } ?? "")\(loss)") }
        return !causes.isEmpty
    }

    /// Merges the trees as if each rank were a chunk; the lowest rank gets a contested path.
    func merge(with download: ArrayDownload) async throws {
        download.isOfRanks = true
        defer { download.finish() }
        try await download.merge(
            trees.sorted { $0.key < $1.key }.map { rank, files in
                var chunk = ChunkView(number: rank, indices: "\(rank)", state: "complete")
                chunk.outputs = OutputsView(files: files)
                return chunk
            })
    }
}

extension TaskView {
    /// What the task has left: one entry for each rank, if it has ranks.
    var allOutputs: [OutputsView] { (ranks?.map(\.outputs) ?? [outputs]).compactMap { $0 } }
}
