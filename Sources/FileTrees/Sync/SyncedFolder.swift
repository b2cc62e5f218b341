import Glibc
import Model

/// The part of a local folder whose edits go to a running task.
package struct SyncedFolder: Sendable {
    /// The folder's real path.
    package let top: String
    /// The variables by which Git and its settings are found; they are not recorded.
    package var environment: [String: String] = [:]
    private let isProject: Bool
    private let moduleFolders: [String]
    /// What the task has from elsewhere: mounts, other uploads, and its checkpoint folders.
    private let omitted: [TreePath]

    private static let listCountMax = 4_096
    /// How the names of editors' scratch files begin and end.
    private static let scratchNames = [
        (".", ".swp"), (".", ".swo"), (".", ".swx"), (".", ".kate-swp"), ("", "~"), (".#", ""),
        ("#", "#"),
        (".~", ""), ("", "___jb_tmp___"), ("", "___jb_old___"), (".goutputstream-", ""),
        (".nfs0", ""),
        (".magpie-", ".tmp"),
    ].map { (start: Array($0.utf8), end: Array($1.utf8)) }

    /// Covers what `source` sends of the folder `top`, without the paths in `omitted`.
    package init(_ source: PackSource, at top: String, without omitted: [TreePath]) {
        (self.top, isProject) = (top, source.ignoreContext?.isProject == true)
        moduleFolders = source.moduleFolders
        self.omitted = (source.omittedPaths + omitted + [CheckpointMarks.folder]).filter {
            !$0.isRoot
        }
    }

    /// The status of each file, link and folder; reads no file.
    package func scan() throws -> [TreePath: FileStatus] {
        var source = PackSource(path: top, usesIgnoreRules: true)
        (source.omittedPaths, source.moduleFolders) = (omitted, moduleFolders)
        source.ignoreContext = IgnoreContext(
            environment: environment, projectPaths: isProject ? [] : nil
        ) { _ in }
        var (found, options) = ([TreePath: FileStatus](), PackOptions())
        options.filter = { path, status in
            guard status.kind != nil, !Self.isScratch(path) else { return .skip }
            found[path] = status
            return .include
        }
        _ = try TreePacker.measure([source], options: options)
        return found
    }

    /// The local entry at a path, if no link is on the way.
    func file(at path: TreePath) -> LocalFile? {
        OutputFolder.parent(of: path, in: top).map { LocalFile(path.name, in: $0) }
    }

    /// Whether a path is covered, and has been deleted; one that a scan only leaves out has not.
    func lacks(_ path: TreePath) -> Bool {
        !omitted.contains { $0.contains(path) } && !path.exists(in: top)
            && [ENOENT, ENOTDIR].contains(errno)
    }

    /// Whether a name is that of a swap file or the like; Vim probes a folder with `4913`.
    static func isScratch(_ path: TreePath) -> Bool {
        let name = path.name
        return name.elementsEqual("4913".utf8)
            || scratchNames.contains {
                name.starts(with: $0) && name.suffix($1.count).elementsEqual($1)
            }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        (top, isProject) = (try reader.string(max: TreeLimits.pathSizeBytesMax), try reader.bool())
        moduleFolders = try reader.list(max: Self.listCountMax) { (reader) throws(CodecError) in
            try reader.string(max: TreeLimits.pathSizeBytesMax)
        }
        omitted = try reader.list(max: Self.listCountMax) { (reader) throws(CodecError) in
            try TreePath(syncedFrom: &reader)
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.string(top)
        writer.bool(isProject)
        writer.list(moduleFolders) { $0.string($1) }
        writer.list(omitted) { $0.blob($1.bytes) }
    }
}
