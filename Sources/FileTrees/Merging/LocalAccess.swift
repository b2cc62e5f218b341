import Glibc

/// The mode and owner that a task's file would have if the program had run locally.
///
/// Tasks run with umask 022. A file with the default mode gets the local umask's default, or the
/// mode of the file it overwrites. Any other mode is kept.
struct LocalAccess {
    private let mode: mode_t
    private var owner: FileOwner?

    private static let usualModes: Set<mode_t> = [0o644, 0o755]

    /// The mode and owner for a file written as `name`; `nil` if `creationMode` suffices.
    init?(
        of entry: TreeEntry, replacing name: [UInt8], in folder: OutputFolder,
        _ origins: FileOrigins
    ) {
        guard let raw = folder.file.rawStatus(of: FileName(name)), case let local = FileStatus(raw),
            local.kind == .file, local.mode == entry.mode || !origins.wasSent(local)
        else {
            // The file is new, or the task changed its mode after the upload.
            guard Self.isChosen(entry.mode) else { return nil }
            mode = entry.mode
            return
        }
        owner = FileOwner(user: raw.st_uid, group: raw.st_gid)
        if Self.usualModes.contains(entry.mode) {
            let becomesProgram = entry.mode & 0o100 != 0 && local.mode & 0o100 == 0
            mode = local.mode | (becomesProgram ? (local.mode & 0o444) >> 2 : 0)
        } else {
            mode = entry.mode & (local.mode | 0o1711)
        }
    }

    /// The mode and owner of an existing file, for its copy.
    init?(of file: LocalFile) {
        guard let raw = file.folder.file.rawStatus(of: FileName(file.name)) else { return nil }
        (mode, owner) = (FileStatus(raw).mode, FileOwner(user: raw.st_uid, group: raw.st_gid))
    }

    /// The mode to create a file with, before the kernel applies the umask or default ACL.
    static func creationMode(for mode: mode_t) -> mode_t {
        usualModes.contains(mode) ? mode | 0o022 : mode
    }

    /// Sets the final mode and mtime of a new folder, which was created with full owner access.
    static func settle(folder: Descriptor, as entry: TreeEntry) -> Bool {
        guard let status = folder.rawStatus else { return false }
        let present = status.st_mode & 0o7777
        let mode =
            isChosen(entry.mode)
            ? entry.mode | present & S_ISGID : present & ~0o700 | entry.mode & 0o700
        return (mode == present || fchmod(folder.number, mode) == 0)
            && futimens(folder.number, FileClock.times(modified: entry.modifiedNanoseconds))
                == 0
    }

    /// Sets the mode, and the owner as far as this user may.
    func apply(to file: Descriptor) -> Bool {
        var mode = mode
        if let owner, fchown(file.number, owner.user, owner.group) != 0,
            fchown(file.number, .max, owner.group) != 0
        {
            // `chown` failed, so grant the group no more permissions than everyone else has.
            mode = mode & ~0o070 | mode & (mode << 3) & 0o070
        }
        return fchmod(file.number, mode) == 0
    }

    /// Whether a task's file must have got this mode from `chmod`, rather than on creation.
    private static func isChosen(_ mode: mode_t) -> Bool { mode & 0o1022 != 0 }
}
