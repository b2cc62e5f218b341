import Glibc

/// The folder in which Git keeps the state of one working tree.
struct GitFolder {
    /// The folder's absolute path, with symbolic links resolved.
    let path: [UInt8]

    /// The size limit for reading one of Git's own text files.
    static let textSizeBytesMax = 16 << 20

    /// Finds the Git folder for a `.git`, which in worktrees and submodules is a pointer file.
    init?(at entry: [UInt8]) {
        var target = entry
        if let text = Self.text(at: entry) {
            let prefix = "gitdir: ".utf8
            guard text.starts(with: prefix) else { return nil }
            let folder = entry[..<(entry.lastIndex(of: .slash).map { $0 + 1 } ?? 0)]
            target = Self.path(in: text.dropFirst(prefix.count), from: Array(folder) + [.dot])
        }
        guard let path = Self.resolved(target) else { return nil }
        self.path = path
    }

    /// For a linked worktree, the main Git folder, which holds the objects, branches and config;
    /// otherwise `nil`.
    var commonPath: [UInt8]? {
        Self.text(at: path + "/commondir".utf8).flatMap {
            Self.resolved(Self.path(in: $0[...], from: path))
        }
    }

    /// The content of a regular file; `nil` if there is none that can be read whole.
    static func text(at path: [UInt8]) -> [UInt8]? {
        Descriptor.workingDirectory.openFile(FileName(path), follows: true).flatMap(text(of:))
    }

    /// The content of an open file; `nil` unless it is a regular file that can be read whole.
    static func text(of file: Descriptor) -> [UInt8]? {
        guard let status = file.status, status.kind == .file, status.sizeBytes <= textSizeBytesMax
        else { return nil }
        return file.read(count: Int(status.sizeBytes))
    }

    /// Parses a line as a path; a relative one starts at `folder`.
    static func path(in line: ArraySlice<UInt8>, from folder: [UInt8]) -> [UInt8] {
        var line = line
        while line.last == .newline || line.last == UInt8(ascii: "\r") { line.removeLast() }
        return line.first == .slash ? Array(line) : folder + [.slash] + line
    }

    /// The `realpath` of a path; `nil`, with `errno` set, on failure.
    static func resolved(_ path: [UInt8]) -> [UInt8]? {
        guard let resolved = realpath(FileName(path).text, nil) else { return nil }
        defer { free(resolved) }
        return Array(UnsafeRawBufferPointer(start: resolved, count: strlen(resolved)))
    }
}
