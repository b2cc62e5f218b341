import Glibc

/// A local file that matches the incoming version so far, so nothing is written yet.
struct MatchingFile {
    let status: FileStatus
    private let file: Descriptor
    private var pieces: [(offset: Int, count: Int, checksum: UInt64)] = []

    /// Opens a local file for comparison; `nil` unless this user owns it, as setting its mode and
    /// mtime requires.
    init?(named name: [UInt8], in folder: Descriptor) {
        guard let raw = folder.rawStatus(of: FileName(name)), raw.isFile, raw.st_uid == geteuid(),
            let file = folder.openFile(FileName(name)), let status = file.status
        else { return nil }
        (self.file, self.status) = (file, status)
    }

    /// Whether the local file has these incoming bytes at `offset`.
    mutating func matches(_ bytes: ArraySlice<UInt8>, at offset: UInt64) -> Bool {
        guard file.holds(bytes, at: offset) else { return false }
        pieces.append((Int(offset), bytes.count, Checksum(bytes).value))
        return true
    }

    /// Rereads the local bytes that matched the download so far, and passes them to `write`;
    /// `false` if they have changed since.
    func replay(_ write: (ArraySlice<UInt8>) throws(FileTreeError) -> Void) throws(FileTreeError)
        -> Bool
    {
        for piece in pieces {
            guard let bytes = file.read(count: piece.count, at: piece.offset),
                Checksum(bytes[...]).value == piece.checksum
            else { return false }
            try write(bytes[...])
        }
        return true
    }
}
