import APIClient
import ControlAPI
import FileTrees
import Model

/// What an earlier step has written and deleted so far.
struct StepFiles: Sendable {
    /// The files and links that the step can pass on.
    private(set) var written: [TreePath: StepFile] = [:]
    /// The files in its home that are not among its outputs, which it cannot pass on.
    private(set) var unnamed: [TreePath: StepFile] = [:]
    /// The inputs that it deleted under `--delete`, topmost only.
    private(set) var deleted: Set<TreePath> = []

    /// The most chunks of an array whose files are listed.
    private static let chunksMax = 1_000

    /// Lists a step's files at or below `top`; `nil` if they are gone, or in too many chunks.
    static func read(_ task: TaskView, below top: TreePath, _ api: BlobAPI) async -> StepFiles? {
        guard task.array?.chunks ?? 0 <= chunksMax,
            !task.allOutputs.contains(where: { $0.lost == true })
        else { return nil }
        var parts = task.storedParts
        if task.array != nil {
            try? await task.forEachEndedChunk(api.connection) {
                parts += $0.map { ResultPart($0, of: task.id) }
            }
        }
        let reader = PartReader(api)
        return try? await reader.blocking { [parts] in
            try reader.fetchManifests(of: parts)
            var files = StepFiles()
            for part in parts { try files.add(part, of: task, below: top, reader) }
            return files
        }
    }

    private mutating func add(
        _ part: ResultPart, of task: TaskView, below top: TreePath, _ reader: PartReader
    ) throws {
        func items(of tree: TreeView?) throws -> [TreePath: FileListing.Item] {
            guard let (manifest, source) = try tree.map(reader.open) else { return [:] }
            return try FileListing(manifest.tree.digest, from: source).items.filter {
                $0.value.entry.kind != .folder && top.contains($0.key)
            }
        }
        let author = task.id + (part.share.map { " \($0.indices)" } ?? "")
        let marks = try reader.marks(of: part)
        for (path, item) in try items(of: part.files)
        where marks.isMade(path) && !"\(path)".lies(in: ".git") && !path.isBytecode {
            written[path, default: StepFile()].add(item, by: author)
        }
        for (path, item) in try items(of: part.unnamedHomeFiles?.files)
        where item.entry.sizeBytes > 0 {
            unnamed[path, default: StepFile()].add(item, by: author)
        }
        if task.spec?.delete == true { deleted.formUnion(marks.deleted) }
    }
}
