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
    /// The nodes that have yet to say which files an ended task has left there.
    package var unreportedNodes: String? {
        results?.unreported?.abridged
    }

    /// Says so, with the command for later.
    package var unreportedText: String? {
        unreportedNodes.map {
            "task \(id) may have left files on \($0), out of reach when it ended; to get them "
                + "once that is back, run: \(FileReturn.command(for: id))"
        }
    }

    /// Where the files are that could not be stored, and how to get them; it ends a sentence.
    package func rescueText(to folder: String = ".") -> String {
        let hint = "; to get them, run: \(FileReturn.command(for: id, to: folder))"
        if let kept = outputs?.kept {
            return "; they \(kept.whereabouts)" + (kept.isThere ? hint : "")
        }
        // A task that was stopped for filling the disk has none, and an older node names none.
        return state == .complete || array != nil && results?.isAwaited == true ? hint : ""
    }
}

extension KeptFilesView {
    /// Names partial files that are not being copied, with the command for them.
    func mention(of task: String) -> String? {
        guard isThere else { return nil }
        let arguments = StoppedAttempts.copyArguments(ofAttempt: attempt, of: task)
        return "the partial files of attempt \(attempt) \(whereabouts); to get them, run: "
            + "client cp \(arguments.joined(separator: " "))"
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

extension [String] {
    /// The first three names, and how many more there are.
    var abridged: String {
        prefix(3).joined(separator: ", ") + (count > 3 ? " and \(count - 3) more" : "")
    }
}
