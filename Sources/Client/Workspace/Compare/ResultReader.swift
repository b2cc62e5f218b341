package import APIClient
import Console
package import ControlAPI
import FileTrees
import Model

/// Reads named files of a task, or of all members of an array, and fetches nothing else.
package struct ResultReader: Sendable {
    /// A result file's numbers, or an error to print after the file's name, such as `is empty`.
    package typealias Reading = Result<ResultFile, InvalidInput>

    /// A result file to read for one row of the comparison.
    private struct Request: Sendable {
        let row: Int
        let file: Int
        let path: String
    }

    private let paths: [String]
    private let task: TaskView
    private let rows: [RowView]
    private let reader: PartReader
    private let positions: [UInt32: Int]
    private let names: [String]

    /// Prepares to read `paths`, which are files or globs in `/work`.
    ///
    /// `{NAME}`, `{}` and `{index}` in them are expanded for each array member.
    package init(_ paths: [String], of task: TaskView, rows: [RowView], _ api: BlobAPI) {
        (self.paths, self.task, self.rows, reader) = (paths, task, rows, PartReader(api))
        positions = Dictionary(rows.enumerated().map { ($1.index ?? 0, $0) }) { $1 }
        names = (try? task.spec?.checkedGrid())?.names ?? []
    }

    /// Reads the result files; the results are indexed by row, and then by path.
    package func read() async throws -> [[Reading]] {
        var readings = rows.map { row in
            let hasEnded = RunState.finished.contains(row.state)
            return paths.map { _ in
                Reading.failure(InvalidInput(hasEnded ? "is missing" : "is not written yet"))
            }
        }
        func take(_ parts: [ResultPart], isGrowing: Bool) async throws {
            let found = try await reader.blocking { try read(parts, isGrowing: isGrowing) }
            for (request, reading) in found { readings[request.row][request.file] = reading }
        }
        guard task.spec?.files != nil, !paths.isEmpty else { return readings }
        let (start, api) = (try commonStart(), reader.api)
        if rows.contains(where: { $0.state == .running }) {
            let running = try await RunningWriters(of: task, path: start, api.connection).parts()
            try await take(running.reversed(), isGrowing: true)
        }
        guard task.array == nil else {
            try await TaskResults(of: task, .init(path: start), api).forEachBatch {
                try await take($0, isGrowing: false)
            }
            return readings
        }
        // The task may have ended since its lookup. If several ranks wrote a file, the lowest wins.
        let now = task.isTerminal ? task : try await api.connection.task(task.id)
        if now.isTerminal { try await take(now.storedParts.reversed(), isGrowing: false) }
        return readings
    }

    /// The longest path prefix shared by the result files of all array members.
    private func commonStart() throws -> String {
        let starts = try paths.map { path in
            let fixed = path.fields(separatedBy: "/").prefix { !$0.contains("{") }
            return DownloadGlobs.literalStart(of: try TreePath(fixed.joined(separator: "/")))
        }
        var common = starts[0]
        while !starts.allSatisfy(common.contains) { common = common.parent }
        return common.isRoot ? "" : common.description
    }

    private func requests(of part: ResultPart) throws -> [Request] {
        var own = [0]
        if case .chunk(_, let indices) = part.writer {
            own = try IndexRanges(indices).indices.compactMap { positions[$0] }
        }
        return own.flatMap { row in
            paths.indices.map { Request(row: row, file: $0, path: filled(paths[$0], rows[row])) }
        }
    }

    private func filled(_ path: String, _ row: RowView) -> String {
        let plain = row.index.map { path.replacing("{}", with: row.entry ?? "\($0)") } ?? path
        let values = Array(zip(names, row.values ?? [])) + [("index", "\(row.index ?? 0)")]
        return values.reduce(plain) { $0.replacing("{\($1.0)}", with: $1.1) }
    }

    /// Reads the requested files from `parts`, fetching them all in one request; blocks the thread.
    private func read(_ parts: [ResultPart], isGrowing: Bool) throws -> [(Request, Reading)] {
        try reader.fetchManifests(of: parts)
        var (readings, due) = (
            [(Request, Reading)](), [(request: Request, files: TreeView, path: TreePath)]()
        )
        for part in parts {
            for request in try requests(of: part) {
                do {
                    if let loss = part.loss ?? part.unstored?.unstoredCause, part.files == nil {
                        throw ClientFailure(loss)
                    }
                    guard let files = part.files, let path = try find(request, in: part, files)
                    else { continue }
                    due.append((request, files, path))
                } catch {
                    readings.append((request, try failure(error)))
                }
            }
        }
        for (request, files, path) in due {
            do {
                let (manifest, source) = try reader.open(files)
                var bytes: [UInt8] = []
                try manifest.readFile(path, from: source) {
                    bytes += $0
                    return true
                }
                let name = Self.stem(of: paths[request.file])
                readings.append(
                    (request, .success(try ResultFile(bytes, name: name, isGrowing: isGrowing))))
            } catch {
                readings.append((request, try failure(error)))
            }
        }
        return readings
    }

    /// Finds the single file that matches `request`, if the task wrote it, and queues its blobs.
    private func find(_ request: Request, in part: ResultPart, _ files: TreeView) throws
        -> TreePath?
    {
        let (manifest, source) = try reader.open(files)
        let selection = try FileSelection(
            .path(request.path), in: manifest, from: source, tops: task.spec?.localPaths ?? [])
        guard let file = selection.lastFile, file.kind == .file else { return nil }
        guard selection.fileCount == 1 else { throw InvalidInput("matches several files") }
        let marks = try reader.marks(of: part)
        guard marks.isMade(file.path) || marks.rewritten.contains(file.path) else { return nil }
        if case .chunk(_, let indices) = part.writer, UInt32(indices) == nil,
            request.path == paths[request.file]
        {
            throw InvalidInput(
                "is shared by all members of a chunk; put {index} or {NAME} in its name")
        }
        guard file.sizeBytes <= ResultFile.sizeBytesMax else {
            throw InvalidInput("is larger than \(ResultFile.sizeBytesMax >> 20) MiB")
        }
        reader.prefetch?.plan(
            try manifest.blobs(ofFile: file.path, from: source), of: manifest.tree.digest)
        return file.path
    }

    private func failure(_ error: any Error) throws -> Reading {
        if error is Unreachable { throw error }
        let isGone = (error as? ServerError)?.code == .notFound
        let cause = isGone ? "no reachable node has it" : ClientFailure(error).message
        return .failure(error as? InvalidInput ?? InvalidInput("cannot be read (\(cause))"))
    }

    /// A short name for a path, such as `final` for `results/final.json`.
    package static func stem(of path: String) -> String {
        let stems = path.fields(separatedBy: "/").map {
            $0.prefix { $0.isLetter || $0.isNumber || "_-".contains($0) }
        }
        return String(stems.last { !$0.isEmpty } ?? "value")
    }
}
