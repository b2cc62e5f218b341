import Glibc
import Model

/// A name in an open folder of the user's.
struct LocalFile {
    let name: [UInt8]
    let folder: OutputFolder

    init(_ name: [UInt8], in folder: OutputFolder) { (self.name, self.folder) = (name, folder) }

    /// Opens the folder of a path, following links.
    init(at path: [UInt8]) throws(FileTreeError) {
        let start = path.lastIndex(of: .slash).map { $0 + 1 } ?? 0
        let parent = start == 0 ? [.dot] : Array(path[..<start])
        let text = String(decoding: parent, as: UTF8.self)
        guard
            let file = Descriptor.workingDirectory.open(
                FileName(parent), Descriptor.pathOnly | O_DIRECTORY)
        else { throw .system("open the folder", text) }
        self.init(Array(path[start...]), in: OutputFolder(file: file, path: .root, localPath: text))
    }

    /// Opens the folder of a path that starts at `/`; `nil` if it is gone, or a link is on the way.
    init?(real path: TreePath) {
        guard let folder = OutputFolder.parent(of: path, in: "/") else { return nil }
        self.init(path.name, in: folder)
    }

    var status: FileStatus? { folder.file.status(of: FileName(name)) }

    /// The path for messages.
    var path: String { folder.localPath(of: name) }

    /// What a regular file with this mode is compiled for, if anything.
    func architecture(mode: some BinaryInteger) -> Architecture? {
        Architecture(ofFile: name, mode: mode) { folder.file.openFile(FileName(name)) }
    }

    /// Whether the file still has this status, apart from the ctime, which a new hard link sets.
    func isStill(_ known: FileStatus) -> Bool { status?.isSameFile(as: known) == true }

    /// Removes the file, link or empty folder.
    func remove() throws(FileTreeError) {
        let flags = status?.kind == .folder ? AT_REMOVEDIR : 0
        guard unlinkat(folder.descriptor, FileName(name).text, flags) == 0 else {
            throw .system("remove", path)
        }
    }

    /// Gives the file or link a second name; `false` where the file system cannot.
    func link(to other: LocalFile) -> Bool {
        let (source, target) = (FileName(name), FileName(other.name))
        return linkat(folder.descriptor, source.text, other.folder.descriptor, target.text, 0) == 0
    }

    /// Renames the file or link over `other`.
    func move(to other: LocalFile) -> Bool {
        let (source, target) = (FileName(name), FileName(other.name))
        return renameat(folder.descriptor, source.text, other.folder.descriptor, target.text) == 0
    }

    /// Copies the link, or at most `sizeBytes` of the file, over `other` in one step.
    func copy(to other: LocalFile, sizeBytes: UInt64 = .max) throws(FileTreeError) {
        guard let status, let kind = status.kind else { throw .system("read", path) }
        let entry = TreeEntry(
            path: TreePath(unchecked: other.name), kind: kind, mode: status.mode,
            modifiedNanoseconds: status.modifiedNanoseconds,
            linkTarget: folder.file.linkTarget(of: FileName(name)) ?? [])
        let copy = try NewEntry(entry, in: other.folder, named: .temporary())
        if kind != .link {
            try read(sizeBytes: sizeBytes) { (bytes) throws(FileTreeError) in try copy.write(bytes)
            }
        }
        try? copy.takeACL(of: self)
        try copy.synchronize()
        try copy.complete(access: LocalAccess(of: self))
        let target = other.folder.descriptor
        guard renameat(target, copy.name.text, target, FileName(other.name).text) == 0 else {
            throw .system("write", other.path)
        }
        copy.keep()
    }

    /// The checksum of the file's first bytes.
    func checksum(sizeBytes: UInt64) throws(FileTreeError) -> UInt64 {
        var checksum = Checksum()
        try read(sizeBytes: sizeBytes) { checksum.update($0) }
        return checksum.value
    }

    /// Hands at most `sizeBytes` of the file to `body`, in pieces.
    func read(sizeBytes: UInt64, _ body: (ArraySlice<UInt8>) throws(FileTreeError) -> Void)
        throws(FileTreeError)
    {
        guard let file = folder.file.openFile(FileName(name)) else { throw .system("read", path) }
        var left = sizeBytes
        while left > 0 {
            guard let bytes = file.read(count: Int(min(left, 1 << 20))) else {
                throw .system("read", path)
            }
            if bytes.isEmpty { return }
            try body(bytes[...])
            left -= UInt64(bytes.count)
        }
    }
}

extension OutputFolder {
    /// The folder's real path, without the first slash.
    var realPath: TreePath? {
        Descriptor.workingDirectory.linkTarget(of: FileName("/proc/self/fd/\(descriptor)"))
            .map { TreePath(unchecked: Array($0.dropFirst())) }
    }

    /// Opens a subfolder, which is created if it is missing; follows no link.
    func enter(_ name: [UInt8], mode: mode_t = 0o700) throws(FileTreeError) -> OutputFolder {
        guard mkdirat(descriptor, FileName(name).text, mode) == 0 || errno == EEXIST,
            let inner = file.openFolder(FileName(name))
        else { throw .system("create", localPath(of: name)) }
        return OutputFolder(file: inner, path: .root, localPath: localPath(of: name))
    }

    /// Opens or creates `.magpie/NAME` in this folder, and makes Git ignore it.
    func enterOurs(_ name: String) throws(FileTreeError) -> OutputFolder {
        let ours = try enter(Array(".magpie".utf8), mode: 0o777).enter(
            Array(name.utf8), mode: 0o777)
        _ = ours.file.createFile(FileName(".gitignore"), mode: 0o666)?.write([0x2A, .newline])
        return ours
    }
}

extension TreePath {
    /// An absolute path, as a path in the tree that starts at `/`.
    init(real path: String) { self.init(unchecked: Array(path.utf8.dropFirst())) }

    /// Whether an entry of any kind has this path below a local folder.
    package func exists(in folder: String) -> Bool {
        Descriptor.workingDirectory.status(of: FileName(Array("\(folder)/".utf8) + bytes)) != nil
    }
}
