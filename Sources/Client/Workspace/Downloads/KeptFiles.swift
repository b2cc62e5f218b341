import APIClient
import Console
package import ControlAPI
import FileTrees
import Model

/// The words for files that a node keeps without storing them.
extension KeptFilesView {
    /// Where they are or why they are gone, to follow "its files".
    package var whereabouts: String {
        switch state {
        case _ where isThere: "are on \(node), \(UsageText.bytes(sizeBytes))"
        case "removed": "were removed from \(node), because its disk was nearly full"
        default: "were given up"
        }
    }

    /// Says what a tree of them lacks of a request, if anything; blocks.
    static func omission(
        from request: FileSelection.Request, in manifest: TreeManifest, _ source: some BlobSource
    ) throws -> String? {
        var hasMarks = false
        try manifest.forEachEntry(from: source) {
            hasMarks = hasMarks || CheckpointMarks.begin(at: $0)
        }
        guard hasMarks else { return nil }
        var marks = try CheckpointMarks(in: manifest, from: source)
        // The node has applied only the part of a path before its first wildcard.
        if case .path(let text) = request, let path = try? TreePath(text),
            DownloadGlobs.literalStart(of: path) != path
        {
            let globs = try DownloadGlobs(["./\(path)"])
            marks.ignored.removeAll { !globs.matches($0, isFolder: false) }
        }
        guard let names = marks.ignoredText else { return nil }
        return
            "\(names) cannot be copied: a file is larger than its node's disk, or is an input that "
            + "the task moved before that node was rebooted"
    }
}

extension TaskView {
    /// The node of an ended task's last attempt, while the cluster waits to hear what that has left.
    package var unreportedNode: String? {
        guard let results, results.isAwaited, results.kept == nil, results.total.entries == 0,
            array == nil
        else { return nil }
        return attempts.last { $0.started != nil }?.node
    }
}

extension TaskTree {
    /// Borrows the files that a node keeps of a task, a member or a rank.
    ///
    /// Without `kept`, they are those of a last attempt that could not store them.
    static func borrow(
        _ kept: KeptFilesView?, of task: String, rank: Int? = nil, path: String,
        _ connection: Connection
    ) async throws -> TreeView {
        if let kept, !kept.isThere {
            throw ClientFailure(
                "the files of attempt \(kept.attempt) of task \(task) \(kept.whereabouts)")
        }
        return try await snapshot(
            of: task, rank: rank, attempt: kept?.attempt, path: path, connection)
    }

    /// The same as a tree to copy from.
    init(borrowing outputs: OutputsView, of task: TaskView, path: String, _ connection: Connection)
        async throws
    {
        let view = try await Self.borrow(outputs.kept, of: task.id, path: path, connection)
        self.init(digest: try view.tree().digest, task: task)
        borrowed = outputs
    }
}
