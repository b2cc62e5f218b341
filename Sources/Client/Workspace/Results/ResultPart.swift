import APIClient
import Console
package import ControlAPI
import FileTrees
import Model

/// One file tree of a task's results, with who wrote it and what is missing.
package struct ResultPart: Sendable {
    /// The task, rank or array chunk that wrote a part.
    enum Writer: Equatable {
        case task
        case rank(Int)
        case chunk(Int, indices: String)
    }

    let writer: Writer
    var files: TreeView?
    /// The tree that lists which inputs the task deleted or left unchanged.
    var marks: TreeView?
    /// Why the part's files are unavailable.
    var loss: String?
    var omission = PathOmission()
    /// The outputs' status, set only if the node has not stored them; `files` is then a snapshot of
    /// the kept folder.
    var unstored: OutputsView?
    /// The trees of retries, whose files replace this part's.
    var replacedBy: [BlobDigest] = []
    /// The earlier members of a sequence, whose files this part has too.
    var continued: [ResultPart] = []
    /// Whether a retry has taken this chunk over from an earlier array.
    var isInherited = false
    /// Whether this is only a subset of the result, which must then not count as fetched.
    var isExcerpt = false
    /// A notice to print if any of the part's files are selected.
    var notice: String?
    /// Why no node has the tree any more, if the cluster knows.
    var absence: String?
    /// The number of the attempt that wrote the files, if that is known.
    var attempt: Int?
    /// Whether the program ran to its exit, in which case a part without files means that the
    /// program wrote none.
    var hasExited = false
    /// Whether the files are those of a checkpoint.
    var isCheckpoint = false
    /// Whether that checkpoint was not asked for, so that later files may have come before it.
    var standsIn = false
    /// Whether the files are provisional, since `--follow` or live sync brings them during the run.
    var isRound = false
    /// Whether the files are those that were sent to the task.
    var isInputs = false
    /// The Unix time in nanoseconds at which a snapshot was asked for.
    var takenAfter: Int64?

    /// Identifies the part across retries: its rank, its chunk's first array index, or else 0.
    var writerKey: Int { share.flatMap { Int($0.indices.prefix(while: \.isNumber)) } ?? 0 }

    /// The part's name in messages, such as `rank 2`, `member 7` or `members 1-100`.
    var label: String {
        switch writer {
        case .task: "the task"
        case .rank(let rank): "rank \(rank)"
        case .chunk(_, let indices): ChunkView.members(indices)
        }
    }

    /// The number of the rank or chunk that wrote this part, and the label for its conflicting
    /// files: the rank, or the chunk's array indices.
    var share: (number: Int, indices: String)? {
        switch writer {
        case .task: nil
        case .rank(let rank): (rank, "\(rank)")
        case .chunk(let number, let indices): (number, indices)
        }
    }

    /// The digest by which the cluster knows the result; `nil` if this part is only a subset of it.
    var resultDigest: BlobDigest? {
        guard !isExcerpt, !isRound else { return nil }
        return unstored?.kept.flatMap { BlobDigest($0.name) } ?? (try? files?.tree().digest)
    }

    /// Takes a checkpoint's tree in place of the outputs.
    mutating func replaceFiles(by checkpoint: CheckpointView) {
        (files, omission, unstored, isCheckpoint) = (checkpoint.files, checkpoint.marks, nil, true)
    }
}

extension ResultPart {
    init(_ writer: Writer, _ outputs: OutputsView?) {
        self.init(writer: writer, files: outputs?.files)
        if outputs?.lost != true { marks = outputs?.marks }
        if outputs?.kept != nil || outputs?.error != nil { unstored = outputs }
    }

    /// The outputs of an ended chunk.
    package init(_ chunk: ChunkView, of array: String) {
        self.init(.chunk(chunk.number, indices: chunk.indices), chunk.outputs)
        absence = chunk.results?.absence
        (attempt, hasExited) = (chunk.attempt ?? 1, [.complete, .failed].contains(chunk.state))
        if files != nil { unstored = nil }
        loss = unstored?.unstoredText(command: FileReturn.command(for: array))
        if chunk.outputs?.lost == true { (files, loss) = (nil, "no reachable node has them") }
    }

    /// The outputs of a rank's latest attempt.
    init(_ rank: RankView, of task: TaskView) {
        self.init(.rank(rank.rank), rank.outputs)
        let command = "client cp --rank \(rank.rank) \(task.id):"
        let hasResult = rank.ended != nil && ![.lost, .running].contains(rank.state)
        if let unstored {
            loss =
                unstored.unstoredText(command: "\(command) .")
                + (unstored.kept == nil ? "; to rescue some, run: \(command)PATH ." : "")
        } else if rank.outputs?.lost == true {
            loss = task.lossText
        } else if files == nil, task.isTerminal, task.started != nil, !hasResult {
            loss = "it was lost, or its node has not reported them"
        }
        if loss != nil { files = nil }
    }
}

/// The paths that a download skips in one result tree, because another tree supplies them.
struct PathOmission: Sendable {
    /// The folders that are omitted with all their contents.
    var folders: [TreePath] = []
    var files: Set<TreePath> = []

    func contains(_ path: TreePath) -> Bool {
        files.contains(path) || folders.contains { $0.contains(path) }
    }
}

extension TaskView {
    /// The stored outputs, as one part for the task or one for each rank.
    package var storedParts: [ResultPart] {
        var parts = ranks?.map { ResultPart($0, of: self) } ?? [ResultPart(.task, outputs)]
        for index in parts.indices {
            parts[index].attempt = attempt
            parts[index].hasExited = [.complete, .failed].contains(state)
        }
        return parts
    }
}

extension [ResultPart] {
    /// The total size and entry count of the parts' trees; `nil` if no part has a tree.
    package var total: TreeView? {
        guard let trees = compactMap(\.files).nonEmpty else { return nil }
        return TreeView(
            digest: nil, sizeBytes: trees.reduce(0) { $0 &+ $1.sizeBytes },
            entries: trees.reduce(0) { $0 &+ $1.entries })
    }

    /// Messages that describe the missing parts of a task's results.
    package var losses: [String] {
        var missing = MissingParts()
        let lines = compactMap { part in part.loss.flatMap { missing.add(part, $0) } }
        return lines + [missing.summary].compactMap { $0 }
    }
}

/// Counts the parts that could not be copied, and formats a line for the first few.
struct MissingParts {
    private(set) var count = 0
    private var noun = "chunks"

    private static let namedMax = 20

    mutating func add(_ part: ResultPart, _ cause: String) -> String? {
        if case .rank = part.writer { noun = "ranks" }
        count += 1
        return count <= Self.namedMax ? "the files of \(part.label) are missing: \(cause)" : nil
    }

    /// One line that counts the missing parts beyond `namedMax`.
    var summary: String? {
        guard count > Self.namedMax else { return nil }
        return "the files of \(count - Self.namedMax) more \(noun) are missing"
    }
}

extension ChunkView {
    /// The chunk's members, such as `member 7` or `members 1-100`.
    package var members: String { Self.members(indices) }

    fileprivate static func members(_ indices: String) -> String {
        (indices.allSatisfy(\.isNumber) ? "member " : "members ") + indices
    }
}
