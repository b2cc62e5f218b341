import CShims
import Glibc

/// A large file being downloaded, under a fixed name so that the next download can resume.
///
/// A download that cannot lock this file uses a random name instead, and cannot be resumed.
struct PartialFile {
    let file: Descriptor
    let name: FileName
    /// How many bytes an earlier download left in this file; they may belong to a different version
    /// of the file.
    let earlierBytes: UInt64
    /// The file's final permissions; applied only on completion, so that the owner can always
    /// reopen a partial file.
    private let mode: mode_t

    /// The smallest file whose download can be resumed.
    static let sizeBytesMin = 1 << 20

    /// The partial file's name for a target; uploads skip it like other temporary names.
    static func name(for target: [UInt8]) -> [UInt8] {
        Array(".magpie-\(String(TreePath(unchecked: target).stableHash, radix: 36)).tmp".utf8)
    }

    /// Makes the new temporary file `fresh` the resumable partial file for `target`, or opens the
    /// partial file that an earlier download left.
    init?(
        for target: [UInt8], from fresh: Descriptor, named temporary: FileName,
        in folder: Descriptor
    ) {
        name = FileName(Self.name(for: target))
        guard flock(fresh.number, LOCK_EX | LOCK_NB) == 0, let own = fresh.rawStatus else {
            return nil
        }
        mode = own.st_mode & 0o7777
        if magpie_rename_new(folder.number, temporary.text, name.text) == 0 {
            (file, earlierBytes) = (fresh, 0)
        } else {
            guard let earlier = Self.lock(name, in: folder, like: fresh) else { return nil }
            folder.remove(temporary)
            (file, earlierBytes) = earlier
        }
        fchmod(file.number, mode | 0o600)
    }

    /// Removes a leftover partial file once `target` has been downloaded from scratch.
    ///
    /// Skips a file that is locked, or whose owner differs from that of `whole`.
    static func discard(for target: [UInt8], in folder: Descriptor, like whole: Descriptor) {
        let name = FileName(Self.name(for: target))
        if let held = lock(name, in: folder, like: whole) {
            withExtendedLifetime(held) { folder.remove(name) }
        }
    }

    /// Opens and locks a partial file; `nil` if that fails or another user owns the file.
    private static func lock(_ name: FileName, in folder: Descriptor, like own: Descriptor) -> (
        Descriptor, UInt64
    )? {
        guard let file = folder.open(name, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY),
            flock(file.number, LOCK_EX | LOCK_NB) == 0, let status = file.rawStatus, status.isFile,
            status.st_uid == own.rawStatus?.st_uid, status.st_nlink == 1,
            status.isSameFile(as: folder.rawStatus(of: name))
        else { return nil }
        return (file, UInt64(status.st_size))
    }

    /// Writes the next bytes, unless the file already has them.
    func write(_ bytes: ArraySlice<UInt8>, at offset: UInt64) -> Bool {
        guard offset < earlierBytes else { return file.writeSparsely(bytes, at: offset) }
        guard file.holds(bytes, at: offset) else { return file.write(bytes) }
        return lseek(file.number, bytes.count, SEEK_CUR) >= 0
    }

    /// Truncates the partial file to `sizeBytes` and renames it to `temporary`, while still holding
    /// its file lock.
    func end(sizeBytes: UInt64, as temporary: FileName, in folder: Descriptor) -> Bool {
        (earlierBytes <= sizeBytes || ftruncate(file.number, off_t(sizeBytes)) == 0)
            && (mode & 0o600 == 0o600 || fchmod(file.number, mode) == 0)
            && renameat(folder.number, name.text, folder.number, temporary.text) == 0
    }
}
