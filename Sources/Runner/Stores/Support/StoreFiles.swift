import Glibc

/// File operations that throw `ImageError`.
extension Files {
    /// Fsyncs a file or directory.
    static func flush(_ path: String) throws(ImageError) {
        let file = try Descriptor(path, to: "open")
        guard fsync(file.number) == 0 else { throw .system("write", path) }
    }

    /// Writes a whole file, replacing any existing one.
    static func put(_ bytes: [UInt8], at path: String) throws(ImageError) {
        do { try write(bytes, to: path) } catch { throw ImageError(error) }
    }

    /// Creates a file for writing; fails if it exists.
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
