import Glibc

/// Puts one path back as it was before a download.
struct Reversal {
    let file: LocalFile
    private let entry: JournalEntry

    /// Opens the path's folder; `nil` if that is gone, or a link is now on the way.
    init?(_ entry: JournalEntry) {
        guard let file = LocalFile(real: entry.path) else { return nil }
        (self.entry, self.file) = (entry, file)
    }

    /// Replaces or removes the file or link at the path, which the caller has kept if it is needed.
    func run(_ origins: FileOrigins) throws(FileTreeError) {
        guard let before = entry.before, before.kind != .folder else {
            if file.status != nil { try file.remove() }
            guard let mode = entry.before?.mode else { return }
            let created = try file.folder.enter(file.name)
            fchmod(created.descriptor, mode | (created.file.rawStatus?.st_mode ?? 0) & S_ISGID)
            return
        }
        guard let source = entry.oldFile else { throw .system("restore", file.path) }
        if entry.checksum != nil {
            try source.copy(to: file, sizeBytes: before.sizeBytes)
        } else if entry.version != .inPlace, !source.move(to: file) {
            try source.copy(to: file)
        }
        try? entry.spare.flatMap(LocalFile.init(real:))?.remove()
        if entry.isAltered, let opened = file.folder.file.openFile(FileName(file.name)) {
            defer { withExtendedLifetime(opened) {} }
            fchmod(opened.number, before.mode)
            futimens(opened.number, FileClock.times(modified: before.modifiedNanoseconds))
        }
        if let status = file.status, status.isSameVersion(as: before) {
            origins.recordReturn(of: before, as: status)
        }
    }
}

extension JournalEntry {
    /// Whether the download has changed more than the mode and time.
    var changesContent: Bool { version != .inPlace || checksum != nil }

    /// The file that has the old content, or begins with it.
    var oldFile: LocalFile? {
        switch version {
        case .nowhere: nil
        case .inPlace: LocalFile(real: path)
        case .kept(let place):
            [place, spare].compactMap { $0.flatMap(LocalFile.init(real:)) }.first {
                $0.status != nil
            }
        }
    }

    /// This entry, with the local file as the download's if that was only written again or touched.
    var withSameContent: JournalEntry {
        guard let afterChecksum, let after, let file = LocalFile(real: path),
            let local = file.status,
            !leaves(local), !local.isSameFile(as: before), local.kind == .file,
            local.sizeBytes == after.sizeBytes, local.mode == after.mode,
            (try? file.checksum(sizeBytes: local.sizeBytes)) == afterChecksum
        else { return self }
        var entry = self
        entry.after = local
        return entry
    }

    /// Whether the path can be put back as it was.
    var hasOldVersion: Bool {
        guard let before, before.kind != .folder else { return true }
        guard let oldFile, oldFile.status?.kind == before.kind else { return false }
        // The user may have written to the kept version through another hard link.
        guard checksum != nil else {
            return isAltered || before.kind != .file || version == .inPlace
                || before.isSameVersion(as: oldFile.status)
        }
        return (try? oldFile.checksum(sizeBytes: before.sizeBytes)) == checksum
    }
}
