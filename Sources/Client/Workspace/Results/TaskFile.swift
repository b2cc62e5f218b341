package import APIClient
package import ControlAPI
import FileTrees

/// One file that a task has written so far, or has left, for reading in pieces.
package struct TaskFile: Sendable {
    /// The file's size.
    package let sizeBytes: UInt64
    private let path: TreePath
    private let part: ResultPart
    private let reader: PartReader

    /// Finds a file by its path in `/work`, on rank 0 if there are ranks; `nil` if there is none.
    package init?(_ path: String, of task: TaskView, _ api: BlobAPI) async throws {
        let place = try TreePath(path)
        var part = task.storedParts.first ?? ResultPart(writer: .task)
        if task.state == .running {
            do {
                part.files = try await api.connection.outputsSoFar(
                    of: task.id, rank: task.ranks == nil ? nil : 0, below: "\(place)")
            } catch let error as ServerError where [.conflict, .notFound].contains(error.code) {
                // The task has just ended, or has not created the file yet.
                return nil
            }
        } else if part.files == nil {
            part = try await FolderSnapshots(of: task.id, path: "", api.connection).borrowing(part)
        }
        let reader = PartReader(api)
        let entry = try await reader.read(part) { manifest, source in
            var size: UInt64?
            try manifest.forEachEntry(from: source) {
                if $0.path == place, $0.kind == .file { size = $0.sizeBytes }
            }
            return size
        }
        guard let size = entry ?? nil else { return nil }
        (sizeBytes, self.path, self.part, self.reader) = (size, place, part, reader)
    }

    /// Reads up to `count` bytes.
    package func bytes(at offset: UInt64, count: Int) async throws -> [UInt8] {
        try await reader.read(part) { [path] manifest, source in
            var bytes: [UInt8] = []
            try manifest.readFile(path, offset: offset, from: source) {
                bytes += $0.prefix(count - bytes.count)
                return bytes.count < count
            }
            return bytes
        } ?? []
    }
}
