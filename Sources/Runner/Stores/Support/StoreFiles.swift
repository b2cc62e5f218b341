import Glibc

/// File operations that fail as the stores do.
extension Files {
    /// Has a file's content, or a directory's entries, on disk.
    static func flush(_ path: String) throws(ImageError) {
        let file = try Descriptor(path, to: "open")
        guard fsync(file.number) == 0 else { throw .system("write", path) }
    }

    /// Writes a whole file, in place of what was there.
    static func put(_ bytes: [UInt8], at path: String) throws(ImageError) {
        do { try write(bytes, to: path) } catch { throw ImageError(error) }
    }

    /// Makes a file that was not there, for writing.
    static func create(_ path: String) throws(ImageError) -> Descriptor {
        try Descriptor(path, O_RDWR | O_CREAT | O_EXCL, to: "create")
    }
}

extension Descriptor {
    convenience init(_ path: String, _ flags: Int32 = O_RDONLY, to operation: String)
        throws(ImageError)
    {
        guard let file = Descriptor(path: path, flags) else { throw .system(operation, path) }
        self.init(owning: file.release())
    }

    func write(_ bytes: some Sequence<UInt8>, as subject: String) throws(ImageError) {
        guard write(bytes) else { throw .system("write", subject) }
    }
}
