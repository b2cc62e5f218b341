import Glibc

/// The ignore rules in force in one folder: its own files, and those of the folders above it.
struct IgnoreRules {
    /// From the weakest to the strongest.
    private var files: [IgnoreFile] = []
    /// The names that lead to this folder from where the rules start.
    private var names: [ArraySlice<UInt8>] = []

    private static let gitName = Array(".git".utf8)[...]

    /// The rules that the folders above `path` pass down, up to the root of its repository.
    ///
    /// A folder that they ignore starts without rules, since it was asked for by name.
    init(above path: String) throws(FileTreeError) {
        guard let resolved = realpath(path, nil) else { throw .system("read", path) }
        defer { free(resolved) }
        let chain = Array(UnsafeRawBufferPointer(start: resolved, count: strlen(resolved)))
            .split(separator: .slash)
        func folder(_ depth: Int) -> [UInt8] {
            chain[..<depth].flatMap { [.slash] + $0 } + [.slash]
        }
        let top = OpenFile.workingDirectory
        let rootDepth = (0...chain.count).last {
            top.status(of: FileName(folder($0) + Self.gitName)) != nil
        }
        for depth in (rootDepth ?? chain.count)..<chain.count {
            if let parent = top.openFolder(FileName(folder(depth))) {
                try load(
                    in: parent, path: String(decoding: folder(depth).dropLast(), as: UTF8.self))
            }
            if ignores(chain[depth], isFolder: true) { files = [] }
            enter(chain[depth])
        }
    }

    /// Moves into a subfolder, whose own files are then read with `load`.
    mutating func enter(_ name: ArraySlice<UInt8>) {
        names.append(name)
    }

    /// Adds the ignore files of the current folder.
    mutating func load(in folder: OpenFile, path: @autoclosure () -> String) throws(FileTreeError) {
        if folder.status(of: FileName(Self.gitName)) != nil {
            files.removeAll { $0.isGit }
            if let bytes = Self.excludes(ofRepository: folder) {
                files.append(IgnoreFile(bytes, depth: names.count, isGit: true))
            }
        }
        for (name, isGit) in [(".gitignore", true), (".magpieignore", false)] {
            // Git does not follow a link to its ignore file.
            guard let status = folder.status(of: FileName(name), follows: !isGit),
                status.kind == .file
            else { continue }
            guard status.sizeBytes <= IgnoreFile.sizeBytesMax else {
                throw FileTreeError(
                    .limit,
                    "\(FileTreeError.quoted("\(path())/\(name)")) is larger than the limit of "
                        + "\(IgnoreFile.sizeBytesMax >> 20) MiB for an ignore file")
            }
            let file = folder.openFile(FileName(name), follows: !isGit)
            guard let bytes = file?.read(count: Int(status.sizeBytes)) else {
                throw .system("read", "\(path())/\(name)")
            }
            files.append(IgnoreFile(bytes, depth: names.count, isGit: isGit))
        }
    }

    /// Whether an entry of the current folder is left out.
    mutating func ignores(_ name: ArraySlice<UInt8>, isFolder: Bool) -> Bool {
        if name == Self.gitName { return true }
        names.append(name)
        defer { names.removeLast() }
        for file in files.reversed() {
            if let verdict = file.verdict(on: names, isFolder: isFolder) { return verdict }
        }
        return false
    }

    /// Reads `info/exclude`; in worktrees and submodules `.git` is a file that says where to look.
    private static func excludes(ofRepository folder: OpenFile) -> [UInt8]? {
        func content(_ name: String, in folder: OpenFile) -> [UInt8]? {
            guard let file = folder.openFile(FileName(name), follows: true),
                let status = file.status, status.kind == .file
            else { return nil }
            return file.read(count: min(Int(status.sizeBytes), IgnoreFile.sizeBytesMax))
        }
        func target(of name: String, after prefix: String, in folder: OpenFile) -> OpenFile? {
            guard let line = content(name, in: folder)?.prefix(while: { $0 != .newline }),
                line.starts(with: prefix.utf8)
            else { return nil }
            return folder.openFolder(FileName(line.dropFirst(prefix.utf8.count)), follows: true)
        }
        guard let git = target(of: ".git", after: "gitdir: ", in: folder) else {
            return content(".git/info/exclude", in: folder)
        }
        return content("info/exclude", in: target(of: "commondir", after: "", in: git) ?? git)
    }
}
