import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Snapshots the outputs so far of a running task, of its ranks, or of an array's running chunks.
struct RunningWriters: Sendable {
    private let task: TaskView
    /// The folder or file below which outputs are wanted; `nil` for all.
    private let start: String?
    private let connection: Connection

    /// How many snapshots are asked for at once.
    private static let widthMax = 8
    /// How many of the cluster's running attempts are searched for an array's chunks.
    private static let listedMax = 10_000

    /// Prepares to snapshot the file, folder or glob in `path`, or all outputs if it is empty.
    init(of task: TaskView, path: String, _ connection: Connection) throws {
        (self.task, self.connection) = (task, connection)
        start = path.isEmpty ? nil : "\(DownloadGlobs.literalStart(of: try TreePath(path)))"
    }

    /// Snapshots each running task, rank or chunk.
    ///
    /// If a returned part has no files, either its `loss` says why, or nothing has been written
    /// yet.
    func parts() async throws -> [ResultPart] {
        var writers = (task.ranks?.map { ResultPart.Writer.rank($0.rank) } ?? [.task])
            .filter(task.isRunning)[...]
        if let array = task.spec?.array {
            let (indices, size) = (try IndexRanges(array.indices).indices, array.chunk ?? 1)
            let running = try await connection.runningChunks(limit: Self.listedMax)
            writers =
                running.firstMembers(of: [task.id]).compactMap { member in
                    indices.position(of: member.index).map {
                        .chunk($0 / size, indices: "\(indices.part($0..<$0 + size))")
                    }
                }[...]
        }
        let parts = await withTaskGroup(of: ResultPart?.self) { group in
            var parts: [ResultPart?] = []
            for (position, writer) in writers.enumerated() {
                if position >= Self.widthMax { parts.append(await group.next() ?? nil) }
                group.addTask { await part(of: writer) }
            }
            return await group.reduce(into: parts) { $0.append($1) }
        }
        return parts.compactMap { $0 }.sorted { $0.writerKey < $1.writerKey }
    }

    private func part(of writer: ResultPart.Writer) async -> ResultPart? {
        var part = ResultPart(writer: writer, isExcerpt: true, attempt: task.attempt)
        var (id, rank) = (task.id, Int?.none)
        if case .rank(let number) = writer { rank = number }
        if case .chunk = writer { id += "_\(part.writerKey)" }
        do {
            if id != task.id { part.attempt = try await connection.task(id).attempt }
            let tree = try await connection.outputsSoFar(of: id, rank: rank, below: start)
            part.files = tree.entries > 0 ? tree : nil
        } catch {
            // The task, rank or chunk has just ended, or its folder is not ready.
            if [.conflict, .notFound].contains((error as? ServerError)?.code) { return nil }
            part.loss = ClientFailure(error).message
        }
        return part
    }
}
