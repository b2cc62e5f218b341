package import Console
package import ControlAPI
import FileTrees

extension CheckpointView {
    /// The checkpoint folders; the root path means that the checkpoint holds the changes in all of
    /// `/work`.
    var paths: [TreePath] { (folders ?? [folder]).compactMap { try? TreePath($0) } }

    /// Whether `--checkpoint .` was used.
    var coversWork: Bool { paths.contains(.root) }

    /// The paths to omit from the tree: `.magpie`, which records deleted inputs.
    var marks: PathOmission {
        PathOmission(folders: coversWork ? [try? TreePath(".magpie")].compactMap { $0 } : [])
    }
}

extension TaskView {
    /// The checkpoints that `--from` accepts, including those excluded from automatic resuming.
    package var keptCheckpoints: [CheckpointView] {
        [checkpoint, previousCheckpoint].compactMap { $0 } + (setAside ?? [])
    }

    /// The task's checkpoint folders; empty with `--checkpoint .`.
    var checkpointFolders: [TreePath] {
        guard let paths = keptCheckpoints.first?.paths else { return [] }
        return paths.contains(.root) ? [] : paths
    }

    /// Whether the task completed, but its final checkpoint was not stored.
    var lacksFinalCheckpoint: Bool { state == .complete && checkpointWarning != nil }

    /// The newest checkpoint, if it covers `path` and the stored outputs are not newer.
    func checkpoint(holding path: String) throws -> CheckpointView? {
        let path = try TreePath(path)
        if lacksFinalCheckpoint, spec?.files?.download == nil, let outputs,
            outputs.files != nil, outputs.lost != true
        {
            return nil
        }
        return checkpointFolders.contains { $0.contains(path) } ? checkpoint : nil
    }

    /// The checkpoint with the name given to `--from`.
    package func checkpoint(named name: String) throws(ClientFailure)
        -> CheckpointView
    {
        if let found = keptCheckpoints.first(where: { $0.name == name }) { return found }
        guard spec?.checkpoint != nil || setAside != nil else {
            throw ClientFailure("--from needs a task with --checkpoint, and \(id) is not one")
        }
        guard array == nil else {
            throw ClientFailure(
                "--from: each member of an array has its own checkpoints; name one, as in "
                    + "\(id)_INDEX")
        }
        let names = keptCheckpoints.compactMap(\.name).joined(separator: ", ")
        throw ClientFailure(
            "--from: task \(id) keeps no checkpoint \(Shell.quoted(name)); it has "
                + "\(names.isEmpty ? "none" : names); see: client status \(id)")
    }

    /// The outputs of the attempt that `--attempt` names, one entry per rank.
    func outputs(ofAttempt number: Int) throws(ClientFailure)
        -> [OutputsView]
    {
        guard array == nil else {
            throw ClientFailure("--attempt needs one member of the array, as in \(id)_INDEX")
        }
        guard let found = attempts.last(where: { $0.attempt == number && $0.started != nil }) else {
            throw ClientFailure(
                "--attempt: task \(id) keeps no attempt \(number) that has run; see: client "
                    + "status \(id)")
        }
        if let outputs = found.outputs, !outputs.isEmpty { return outputs }
        guard RunState.finished.contains(found.state) else {
            throw ClientFailure(
                "attempt \(number) of task \(id) has not ended; for its current files, omit --attempt"
            )
        }
        throw ClientFailure("attempt \(number) of task \(id) has left no files")
    }
}
