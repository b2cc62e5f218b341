import Glibc

/// An open folder into which entries are unpacked.
struct OutputFolder {
    /// What is left to do once the folder's content is written.
    enum Closing {
        case nothing
        /// Set a new folder's owner, mode and mtime; it is private and writable until then.
        case apply(TreeEntry, FileOwner?)
        /// Set the final metadata of a folder created among a user's files, honouring the user's
        /// umask.
        case settle(TreeEntry)
        /// Restore the mode of an existing folder that was made writable.
        case restore(mode: mode_t)
    }

    let file: Descriptor
    /// The folder's path in the tree.
    let path: TreePath
    /// The folder's local path, as shown in messages.
    var localPath: String
    var closing = Closing.nothing

    var descriptor: Int32 { file.number }

    /// Opens the destination, which the user named and which may therefore be a link.
    static func destination(_ path: String) throws(FileTreeError) -> OutputFolder {
        guard let file = Descriptor.workingDirectory.openFolder(FileName(path), follows: true)
        else {
            throw .system("open the folder", path)
        }
        return OutputFolder(file: file, path: .root, localPath: path)
    }

    /// Opens the parent of a path below `folder`, following no link on the way.
    static func parent(of path: TreePath, in folder: String) -> OutputFolder? {
        path.parent.names.map(Array.init).reduce(try? destination(folder)) { outer, name in
            guard let outer, let file = outer.file.enterFolder(FileName(name)) else { return nil }
            return OutputFolder(file: file, path: .root, localPath: outer.localPath(of: name))
        }
    }

    func localPath(of name: [UInt8]) -> String {
        localPath + (localPath.utf8.last == .slash ? "" : "/")
            + String(decoding: name, as: UTF8.self)
    }

    /// Creates a subfolder; `nil` if the name is taken.
    func create(
        _ entry: TreeEntry, named name: [UInt8], owner: FileOwner? = nil, mode: mode_t = 0o700
    ) throws(FileTreeError) -> OutputFolder? {
        guard mkdirat(descriptor, FileName(name).text, mode) == 0 else {
            if errno == EEXIST { return nil }
            throw .system("create", localPath(of: name))
        }
        var folder = try open(entry, named: name)
        folder.closing = .apply(entry, owner)
        return folder
    }

    /// Opens a subfolder; a read-only one that we own is made writable until closed.
    func open(_ entry: TreeEntry, named name: [UInt8]) throws(FileTreeError) -> OutputFolder {
        guard let opened = file.openFolder(FileName(name)) else {
            throw .system("open the folder", localPath(of: name))
        }
        var folder = OutputFolder(file: opened, path: entry.path, localPath: localPath(of: name))
        if let status = opened.rawStatus, status.st_mode & 0o300 != 0o300,
            fchmod(opened.number, status.st_mode & 0o7777 | 0o300) == 0
        {
            folder.closing = .restore(mode: status.st_mode & 0o7777)
        }
        return folder
    }

    func close() throws(FileTreeError) {
        let isDone =
            switch closing {
            case .nothing: true
            case .apply(let entry, let owner): file.setAttributes(of: entry, owner: owner)
            case .settle(let entry): LocalAccess.settle(folder: file, as: entry)
            case .restore(let mode): fchmod(descriptor, mode) == 0
            }
        guard isDone else { throw .system("set the mode and time of", localPath) }
    }
}

/// The open folders on the path from the destination to the entry being unpacked.
///
/// They are closed even if unpacking fails.
final class FolderStack {
    private var folders: [OutputFolder]

    init(_ destination: OutputFolder) {
        folders = [destination]
    }

    deinit {
        try? closeAll()
    }

    /// Closes the open folders that do not contain `path`, and returns the parent folder of `path`.
    func parent(of path: TreePath) throws(FileTreeError) -> OutputFolder {
        while !folders[folders.count - 1].path.contains(path) { try folders.removeLast().close() }
        return folders[folders.count - 1]
    }

    func push(_ folder: OutputFolder) {
        folders.append(folder)
    }

    func closeAll() throws(FileTreeError) {
        while let folder = folders.popLast() { try folder.close() }
    }
}
