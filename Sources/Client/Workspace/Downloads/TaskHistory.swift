import APIClient
import ControlAPI
import FileTrees
import Model

/// Finds what a task's tree alone does not say: what the task was sent, and whether it has changed Git's state.
final class TaskHistory {
    /// The task's inputs; `nil` if its files also began as those of a parent.
    private lazy var sent = sentFiles(of: task.id)
    /// The inputs of the first array, if the task is a retry.
    private lazy var firstSent = task.array?.retryOf?.first.flatMap(sentFiles)

    private let task: TaskView
    private let reader: PartReader
    /// Whether all of the task's changes are asked for, so that its trees show those in `.git` too.
    private let isWhole: Bool
    private var wasGitChangedInTask = false

    /// Where Git keeps `HEAD`, the branches and the stash.
    private static let gitStatePaths = [
        ".git/HEAD", ".git/refs", ".git/packed-refs", ".git/reftable",
    ]

    /// Prepares for a download of the task's `path`.
    init(of task: TaskView, path: String, _ reader: PartReader) {
        (self.task, self.reader) = (task, reader)
        isWhole = path.isEmpty && task.spec?.files?.download?.isEmpty != false
    }

    /// What the writer of a part was sent.
    func sent(to part: ResultPart) -> SentFiles? {
        part.isInputs ? nil : part.isInherited ? firstSent : sent
    }

    private func sentFiles(of id: String) -> SentFiles? {
        guard task.spec?.files?.inputs != nil,
            task.spec?.dependencies?.contains(where: { $0.upload != nil }) != true
        else { return nil }
        return SentFiles { [reader] in
            let inputs = try reader.wait { [api = reader.api] in
                try await api.connection.inputs(of: id)
            }
            let (manifest, source) = try reader.open(inputs)
            return (try FileListing(manifest.tree.digest, from: source), source)
        }
    }

    /// Asks the cluster for what merging these parts needs; an error only costs a warning.
    func prepare(for parts: [ResultPart]) async {
        let connection = reader.api.connection
        guard !isWhole, !wasGitChangedInTask, !task.isTerminal, task.array == nil,
            task.spec?.localCommit != nil,
            parts.contains(where: { $0.files != nil && !$0.isInputs && !$0.isCheckpoint }),
            let submitted = Lineage(of: task).submittedNanoseconds
        else { return }
        // What was sent has kept its times.
        for path in Self.gitStatePaths where !wasGitChangedInTask {
            guard let tree = try? await connection.snapshot(of: task.id, rank: nil, below: path)
            else { continue }
            let isChanged = try? await reader.blocking { [reader] in
                let (manifest, source) = try reader.open(tree)
                return try FileListing(manifest.tree.digest, from: source).items.contains {
                    ($0.isGitState || $0.isPackedRefs) && $1.entry.kind == .file
                        && $1.entry.modifiedNanoseconds > submitted
                }
            }
            wasGitChangedInTask = isChanged == true
        }
    }

    /// Whether a part's task has changed Git's `HEAD`, a branch or the stash, and its `.git` stays behind.
    func hasChangedGit(_ part: ResultPart, _ selection: FileSelection, _ marks: OutputMarks) -> Bool
    {
        guard !selection.includesGit, !part.isInputs, !part.isCheckpoint else { return false }
        // Rounds and older nodes do not mark it, but a tree that has only changes shows it.
        let isStored = part.hasExited && part.unstored == nil
        // The marks say whether a branch has moved in `packed-refs`.
        let changes = selection.gitState.filter { !(isStored && $0.isPackedRefs) }
        return !marks.git.isEmpty || wasGitChangedInTask && !part.hasExited
            || (isWhole || isStored) && changes.contains(where: marks.isMade)
    }
}
