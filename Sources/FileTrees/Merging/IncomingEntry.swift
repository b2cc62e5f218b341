import Model

/// A file or link that a merge has written under a temporary name.
struct IncomingEntry {
    /// Identifies a file's or link's content by digest, since its extents can differ between trees.
    struct Content: Equatable {
        let digest: BlobDigest
        let sizeBytes: UInt64
        let mode: UInt32

        /// Whether a local file has this content, whatever its times.
        func isIn(_ file: LocalFile, being local: FileStatus) -> Bool {
            guard local.kind == .file, local.sizeBytes == sizeBytes else { return false }
            var hasher = BlobHasher()
            try? file.read(sizeBytes: sizeBytes) { hasher.update(Array($0)) }
            return hasher.digest() == digest
        }
    }

    let new: NewEntry
    /// The entry's final name.
    let name: [UInt8]
    /// The mode and owner to set; `nil` if the umask already gives the right mode.
    let access: LocalAccess?
    /// Hashes the file's content or the link's target, in a round that makes conflict copies.
    var hasher: BlobHasher?
    /// The conflict to report if a local entry of another kind already has this entry's name.
    let obstacle: MergeConflict.Reason
    /// The entry's mtime in the tree, which the local file may not get.
    let treeNanoseconds: Int64
    /// The file's content, unless it is larger than `checkedSizeBytesMax`.
    private(set) var bytes: [UInt8]? = []

    /// Whether the content ends with a newline.
    private(set) var endsLine = false

    /// The magic numbers of ELF files and `ar` archives.
    private static let compiledMarks = ["\u{7F}ELF", "!<ar"].map { Array($0.utf8) }
    /// The size of the largest file that `undo` knows by its content.
    private static let checkedSizeBytesMax = 4 << 20

    var checksum: UInt64? { bytes.map { Checksum($0[...]).value } }

    mutating func write(_ piece: ArraySlice<UInt8>) throws(FileTreeError) {
        try new.write(piece, for: name)
        hasher?.update(Array(piece))
        if new.sizeBytes > Self.checkedSizeBytesMax { bytes = nil }
        bytes?.append(contentsOf: piece)
        if let last = piece.last { endsLine = last == .newline }
    }

    /// Whether the entry is a program, a library, an object file or bytecode.
    var isCompiled: Bool {
        let file = new.isUnwritten ? target : temporary
        let start = file.folder.file.openFile(FileName(file.name))?.read(count: 4)
        return new.entry.path.isBytecode || Self.compiledMarks.contains(start ?? [])
    }

    /// The local file that has, or will get, the entry's name.
    var target: LocalFile { LocalFile(name, in: new.folder) }

    var version: FileVersion {
        FileVersion(new.entry.kind, sizeBytes: new.sizeBytes, modifiedNanoseconds: treeNanoseconds)
    }

    /// The checksum of a file's content of any size, or of a link's target.
    var wholeChecksum: UInt64? {
        if new.entry.kind == .file, let checksum { return checksum }
        let file = new.isUnwritten ? target : temporary
        guard var status = file.status else { return nil }
        status.sizeBytes = new.sizeBytes
        return file.contentChecksum(being: status)
    }

    /// The entry under its temporary name.
    var temporary: LocalFile {
        LocalFile(new.name.text.dropLast().map { UInt8(truncatingIfNeeded: $0) }, in: new.folder)
    }

    var content: Content? {
        hasher.map {
            .init(digest: $0.digest(), sizeBytes: new.sizeBytes, mode: new.entry.mode)
        }
    }
}
