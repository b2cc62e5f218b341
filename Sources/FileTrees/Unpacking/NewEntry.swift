import CShims
import Glibc

/// A file or link that is being written; deinit removes it unless `keep` was called.
final class NewEntry {
    let entry: TreeEntry
    let folder: OutputFolder
    let name: FileName
    private(set) var sizeBytes: UInt64 = 0
    private var file: Descriptor?
    private var partial: PartialFile?
    private var matching: MatchingFile?
    private var isKept = false

    /// Creates the entry under `name`, which must be free; the umask applies to `mode`.
    init(
        _ entry: TreeEntry, in folder: OutputFolder, named name: FileName, mode: mode_t = 0o600
    ) throws(FileTreeError) {
        let isCreated: Bool
        var file: Descriptor?
        if entry.kind == .link {
            isCreated =
                symlinkat(FileName(entry.linkTarget).text, folder.descriptor, name.text) == 0
        } else {
            file = folder.file.createFile(name, mode: mode)
            isCreated = file != nil
        }
        guard isCreated else {
            let lacksLinks = entry.kind == .link && [EPERM, EOPNOTSUPP, ENOSYS].contains(errno)
            let failure = FileTreeError.system("create", folder.localPath(of: entry.path.name))
            throw lacksLinks ? FileTreeError(.noLinks, failure.description) : failure
        }
        self.entry = entry
        self.folder = folder
        self.name = name
        self.file = file
    }

    deinit {
        if !isKept { folder.file.remove(name) }
    }

    /// The path of the partial file that an interrupted download would leave behind.
    var partialPath: String? {
        partial.map {
            folder.localPath(of: $0.name.text.dropLast().map { UInt8(truncatingIfNeeded: $0) })
        }
    }

    /// Whether nothing is written yet, because the content so far equals the existing local file.
    var isUnwritten: Bool { matching != nil }

    /// Appends bytes to the new file.
    ///
    /// For a large file, nothing is written as long as the bytes equal those of the existing file
    /// `target`. At the first difference, writing to a `PartialFile` begins.
    func write(_ bytes: ArraySlice<UInt8>, for target: [UInt8]? = nil) throws(FileTreeError) {
        if let target, sizeBytes == 0, bytes.count >= PartialFile.sizeBytesMin {
            matching = MatchingFile(named: target, in: folder.file)
        }
        if matching?.matches(bytes, at: sizeBytes) == true {
            return sizeBytes += UInt64(bytes.count)
        }
        try writeMatched(for: target)
        try append(bytes, for: target)
    }

    /// Writes what has so far only been compared with the existing file.
    func writeMatched(for target: [UInt8]? = nil) throws(FileTreeError) {
        guard let matching = matching.take() else { return }
        sizeBytes = 0
        guard
            try matching.replay({ (bytes) throws(FileTreeError) in try append(bytes, for: target) })
        else { throw .changed(folder.localPath(of: entry.path.name)) }
    }

    private func append(_ bytes: ArraySlice<UInt8>, for target: [UInt8]?) throws(FileTreeError) {
        if let target, let fresh = file, sizeBytes == 0, bytes.count >= PartialFile.sizeBytesMin {
            partial = PartialFile(for: target, from: fresh, named: name, in: folder.file)
            file = partial?.file ?? fresh
        }
        guard
            partial?.write(bytes, at: sizeBytes) ?? file?.writeSparsely(bytes, at: sizeBytes)
                == true
        else {
            // Remove the partial file, so that it does not keep the disk full.
            defer { partial.take().map { folder.file.remove($0.name) } }
            throw failure
        }
        sizeBytes += UInt64(bytes.count)
    }

    /// Notes that all content has arrived.
    func endContent(for target: [UInt8]) throws(FileTreeError) {
        if partial == nil, let file {
            PartialFile.discard(for: target, in: folder.file, like: file)
        }
        guard partial.take()?.end(sizeBytes: sizeBytes, as: name, in: folder.file) != false else {
            throw failure
        }
    }

    /// Whether `other`, in the same folder, has this entry's content; call it before `complete`.
    func isIdentical(to other: FileName, status: FileStatus) throws(FileTreeError) -> Bool {
        if matching?.status == status, status.sizeBytes == sizeBytes { return true }
        try writeMatched()
        guard status.kind == entry.kind else { return false }
        guard let file else { return folder.file.linkTarget(of: other) == entry.linkTarget }
        guard status.sizeBytes == sizeBytes, let existing = folder.file.openFile(other),
            lseek(file.number, 0, SEEK_SET) == 0
        else { return false }
        return file.hasSameContent(as: existing, sizeBytes: sizeBytes)
    }

    /// Sets owner, mode and time, and closes a file.
    func complete(owner: FileOwner? = nil) throws(FileTreeError) {
        if let file {
            guard file.setAttributes(of: entry, owner: owner), file.close() else { throw failure }
            return
        }
        let (parent, flags) = (folder.descriptor, AT_SYMLINK_NOFOLLOW)
        if let owner, fchownat(parent, name.text, owner.user, owner.group, flags) != 0 {
            throw failure
        }
        let times = FileClock.times(modified: entry.modifiedNanoseconds)
        guard utimensat(parent, name.text, times, flags) == 0 else { throw failure }
    }

    /// Sets the mtime, applies `access` (if given) to a file, and closes it.
    func complete(access: LocalAccess?, needsContent: Bool = true) throws(FileTreeError) {
        if needsContent { try writeMatched() }
        guard let file else { return try complete() }
        let times = FileClock.times(modified: entry.modifiedNanoseconds)
        guard access?.apply(to: file) != false, futimens(file.number, times) == 0, file.close()
        else { throw failure }
    }

    /// Gives a file the ACL of `other`, if that is a file; must come before `complete`.
    func takeACL(of other: LocalFile) throws(FileTreeError) {
        guard let file, other.status?.kind == .file,
            let source = other.folder.file.openFile(FileName(other.name))
        else { return }
        defer { withExtendedLifetime(source) {} }
        guard magpie_copy_acl(source.number, file.number) == 0 else { throw failure }
    }

    /// Calls fsync; must come before `complete`.
    func synchronize() throws(FileTreeError) {
        if let file, fsync(file.number) != 0 { throw failure }
    }

    /// Prevents removal on deinit, because the entry stays or was renamed.
    func keep() {
        isKept = true
    }

    private var failure: FileTreeError { .system("write", folder.localPath(of: entry.path.name)) }
}
