import CShims
import Glibc

/// Writes a tree into an unused folder, and records stamps (a baseline) to detect later changes.
final class FreshWriter {
    private let folders: FolderStack
    private let owner: FileOwner?
    private let baseline: StampWriter?
    private let order = ChangeOrder()
    private var whiteouts: ArraySlice<TreePath>
    private var current: NewEntry?
    private var latestChangeNanoseconds: Int64 = 0

    init(folder: String, options: UnpackOptions) throws(FileTreeError) {
        folders = FolderStack(try .destination(folder))
        owner = options.owner
        whiteouts = (options.delta?.removed ?? [])[...]
        baseline = options.baselinePath.map(StampWriter.init)
    }

    func write(_ piece: TreeReader.Piece) throws(FileTreeError) {
        switch piece {
        case .entry(let entry): try begin(entry)
        case .content(let bytes, _): try current?.write(bytes)
        }
    }

    func finish() throws(FileTreeError) {
        try completeCurrent()
        try writeWhiteouts(before: nil)
        try folders.closeAll()
        let touches = order.restore()
        guard let baseline else { return }
        try baseline.commit(after: touches)
        // Wait one clock tick, so that any later edit gets a different ctime from the one in the
        // stamps.
        FileClock.waitUntilPassed(
            max(latestChangeNanoseconds, touches.last?.after.changedNanoseconds ?? 0))
    }

    private func begin(_ entry: TreeEntry) throws(FileTreeError) {
        try completeCurrent()
        try writeWhiteouts(before: entry.path)
        let parent = try folders.parent(of: entry.path)
        let name = entry.path.name
        order.note(entry, named: name, in: parent)
        guard entry.kind == .folder else {
            current = try NewEntry(entry, in: parent, named: FileName(name))
            return
        }
        guard let folder = try parent.create(entry, named: name, owner: owner) else {
            throw .system("create", parent.localPath(of: name))
        }
        folders.push(folder)
        let status = FileStatus(
            kind: .folder, mode: entry.mode, sizeBytes: 0, modifiedNanoseconds: 0,
            changedNanoseconds: 0, inode: 0)
        baseline?.append(Stamp(path: entry.path, status: status))
    }

    private func writeWhiteouts(before end: TreePath?) throws(FileTreeError) {
        while let path = whiteouts.first, end.map({ path < $0 }) ?? true {
            whiteouts.removeFirst()
            let parent = try folders.parent(of: path)
            guard magpie_make_node(parent.descriptor, FileName(path.name).text, S_IFCHR, 0, 0) == 0
            else { throw .system("create", parent.localPath(of: path.name)) }
        }
    }

    private func completeCurrent() throws(FileTreeError) {
        guard let new = current.take() else { return }
        try new.complete(owner: owner)
        new.keep()
        guard let baseline, let status = new.folder.file.status(of: new.name) else { return }
        baseline.append(Stamp(path: new.entry.path, status: status))
        latestChangeNanoseconds = max(latestChangeNanoseconds, status.changedNanoseconds)
    }
}
