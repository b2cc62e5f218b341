import Console
import ControlAPI
import FileTrees
import Model

/// Writes one file of a task's results to standard output, for `client cp TASK:PATH -`.
struct FilePrinter {
    let path: String
    /// The project's local paths, which are symlinks to `/work` in the task.
    let tops: [String]
    let reader: PartReader

    func print(from results: TaskResults) async throws {
        guard let part = try await onlyPart(of: results) else { throw results.absence }
        let isShown = try await reader.read(part) { [path] manifest, source in
            let selection = try FileSelection(
                .init(path), in: manifest, from: source, omitting: part.omission, tops: tops)
            if selection.entryCount > 0 {
                Output.notice(part.notice)
                try Self.show(selection, of: manifest, from: source)
            }
            try part.checkSnapshot(for: .init(path), manifest, source)
            return selection.entryCount > 0
        }
        guard isShown == true else { throw results.absence }
    }

    /// The part to print the file from: the only rank or chunk that wrote the file, or else one
    /// that left it unchanged.
    private func onlyPart(of results: TaskResults) async throws -> ResultPart? {
        if let part = results.parts.first, part.writer == .task, results.unnamed(in: [part]).isEmpty
        {
            return part
        }
        if results.retry?.isIncomplete == true { throw ClientExit(1) }
        let isArray = results.task.array != nil
        var made: ResultPart?
        var kept: [TreePath: ResultPart] = [:]
        var missing = MissingParts()
        try await results.forEachBatch { parts in
            for part in parts { Output.notice(part.loss.flatMap { missing.add(part, $0) }) }
            guard isArray || missing.count == 0 else {
                throw ClientFailure("cp: to read the file of another rank, name that with --rank")
            }
            for part in parts {
                guard let (file, isMade) = try await file(of: part) else { continue }
                kept[file] = part
                guard kept.count == 1, !isMade || made == nil else {
                    let choice =
                        isArray
                        ? "chunks have one; name a member, as in ID_17:PATH, use 'client compare --read' or --apart"
                        : "ranks have one; name one with --rank"
                    throw ClientFailure(
                        "cp: '-' takes one file, but several \(choice), or copy them to a folder")
                }
                if isMade { made = part }
            }
        }
        return made ?? kept.values.first
    }

    /// The last file in `part` that matches `path`; `nil` if none does, or if a retry rewrote the
    /// only match.
    private func file(of part: ResultPart) async throws -> (path: TreePath, isMade: Bool)? {
        try await reader.read(part) {
            [path, reader] manifest, source -> (path: TreePath, isMade: Bool)? in
            let selection = try FileSelection(
                .init(path), in: manifest, from: source, omitting: part.omission, tops: tops)
            guard let file = selection.lastFile?.path else { return nil }
            guard selection.fileCount == 1 else { return (file, true) }
            guard try !reader.replacedFiles(of: part, manifest).contains(file) else { return nil }
            return (file, try reader.marks(of: part).isMade(file))
        } ?? nil
    }

    private static func show(
        _ selection: FileSelection, of manifest: TreeManifest, from source: BlobDownloader
    ) throws {
        guard selection.fileCount == 1, let file = selection.lastFile else {
            throw ClientFailure(
                "cp: '-' takes one file, but \(selection.fileCount) are selected; name one, or "
                    + "copy them to a folder")
        }
        guard file.kind == .file else {
            let target = String(decoding: file.linkTarget, as: UTF8.self)
            throw ClientFailure("cp: \(file.path) is a link to \(target), not a regular file")
        }
        if selection.hasRowsInJournal {
            Output.notice(
                "part of \(file.path) is in its journal; to get both, copy it to a folder")
        }
        try manifest.readFile(file.path, from: source) { bytes in
            // A failure to write is reported at the exit.
            (try? Output.deliver(bytes, to: 1)) != nil
        }
    }
}
