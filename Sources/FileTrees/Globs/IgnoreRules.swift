import Glibc

/// Decides which entries `--here` sends: by `.magpieignore` first, then by Git's rules.
///
/// In a project, Git-ignored files are sent too, but are flagged as ignored.
struct IgnoreRules {
    /// The ignore rules' decision about an entry.
    enum Verdict: Equatable {
        case send
        /// Send the entry although Git ignores it, because the folder is a project.
        case sendIgnored
        case skip
        case exclude(Exclusion)
        /// Send this folder only if something below it is sent.
        case search
    }

    /// The default for entries that no `.magpieignore` rule matches.
    private enum Rest {
        case whatGitKeeps, everything, nothing
    }

    /// Re-includes Git-ignored files that Python can import.
    var modules: PythonModules?

    private let context: IgnoreContext?
    private let received: ReceivedFolder?
    /// The `.magpieignore` files, lowest precedence first.
    private var files: [IgnoreFile] = []
    private var git: GitRules
    private var rest = Rest.whatGitKeeps
    /// The absolute path of the walk's current folder.
    private var path: [UInt8]
    /// The current folder's path components, relative to the topmost folder whose rules apply.
    private var names: [ArraySlice<UInt8>] = []

    static let ownName = ".magpieignore"

    /// Loads a folder's rules, including those inherited from the top of its repository.
    ///
    /// Rules that exclude the folder itself are dropped, since the user named it explicitly.
    init(in folder: String, context: IgnoreContext?) throws(FileTreeError) {
        guard let resolved = GitFolder.resolved(Array(folder.utf8)) else {
            throw .system("read", folder)
        }
        let chain = resolved.split(separator: .slash)
        func parent(_ depth: Int) -> [UInt8] { chain[..<depth].flatMap { [.slash] + $0 } }
        var topDepth = (0...chain.count).last { Self.has(.git, in: parent($0)) }
        let answer = context?.answer(about: resolved, isTop: true, repository: topDepth.map(parent))
        self.context = context
        let top = topDepth.map(parent)
        received = ReceivedFolder(around: resolved).flatMap { top ?? $0.path == $0.path ? $0 : nil }
        topDepth = topDepth ?? received?.path.split(separator: .slash).count
        path = parent(topDepth ?? chain.count)
        git = GitRules(top: path, depth: 0, excludesPath: answer?.excludesPath)
        let listing = answer?.listing
        try load()
        for name in chain[(topDepth ?? chain.count)...] {
            if files.verdict(on: names + [name], isFolder: true) == true { files = [] }
            move(into: name)
            if rest == .nothing { rest = .whatGitKeeps }
            if git.isIgnored, listing?.isEmpty != false { git.leaveRepository() }
            try load()
        }
        // Don't use an empty listing: Git also lists nothing for a folder that it ignores or skips.
        if listing?.isEmpty == false { git.use(listing, depth: names.count) }
        if git.isIgnored, rest == .whatGitKeeps, context?.isProject != true {
            context?.warn(
                "Git ignores this folder, so only its tracked files are sent; to send all, use "
                    + "--upload .")
        }
    }

    /// Stops ignoring `folders`, as if a lowest-precedence `.magpieignore` had a `!` rule for each.
    mutating func keep(_ folders: [TreePath]) {
        guard !folders.isEmpty else { return }
        let lines = folders.map { folder -> ArraySlice<UInt8> in
            let pattern = folder.bytes.flatMap { byte -> [UInt8] in
                #"*?[\"#.utf8.contains(byte) ? [.backslash, byte] : [byte]
            }
            return (Array("!/".utf8) + pattern + [.slash])[...]
        }
        files.insert(IgnoreFile(lines: lines, depth: names.count), at: 0)
    }

    /// Enters a subfolder during the walk, and loads its ignore rules.
    mutating func enter(_ name: ArraySlice<UInt8>) throws(FileTreeError) {
        move(into: name)
        // If the outer repository tracks files in this folder, it is not a nested repository.
        if rest == .whatGitKeeps, case let kind = git.listedKind(of: names), kind != .parent {
            if Self.has(.git, in: path) {
                let answer = context?.answer(about: path, isTop: false, repository: path)
                git = GitRules(top: path, depth: names.count, excludesPath: answer?.excludesPath)
                git.use(answer?.listing, depth: names.count)
            } else if kind == .entry {
                // Git does not look into a submodule that has lost its `.git`.
                git.use(nil, depth: names.count)
            }
        }
        try load()
    }

    /// Applies the ignore rules to an entry of the current folder.
    mutating func verdict(on name: ArraySlice<UInt8>, kind: TreeEntryKind?) -> Verdict {
        names.append(name)
        defer { names.removeLast() }
        if name.elementsEqual([UInt8].git) {
            return files.verdict(on: names, isFolder: true) == true ? .exclude(.rule) : .skip
        }
        if let isIgnored = files.verdict(on: names, isFolder: kind == .folder) {
            return isIgnored ? .exclude(.rule) : .send
        }
        let isKept = rest == .everything || (rest == .whatGitKeeps && git.keeps(names, kind: kind))
        if let context, context.isProject {
            if kind == .folder, case let folder = path + [.slash] + name,
                let cause = Exclusion(ofFolder: folder, isIgnored: !isKept),
                cause == .environment || !context.isNamed(folder)
            {
                return .exclude(cause)
            }
            return isKept ? .send : .sendIgnored
        }
        if isKept { return .send }
        guard kind == .folder else {
            let isKept =
                modules?.has(name, in: path) == true
                || received?.has(path + [.slash] + name) == true
            return isKept ? .send : .exclude(.git)
        }
        let mayInclude =
            files.contains { $0.mayInclude(below: names) }
            || received?.mayHave(below: path + [.slash] + name) == true
            || modules?.mayHave(below: name, in: path) == true
            || Self.has(Array(Self.ownName.utf8), in: path + [.slash] + name)
        if mayInclude { return .search }
        return .exclude(Exclusion(ofFolder: path + [.slash] + name, isIgnored: true) ?? .git)
    }

    private mutating func move(into name: ArraySlice<UInt8>) {
        names.append(name)
        path += [.slash] + name
        let isKept = rest == .whatGitKeeps && git.keeps(names, kind: .folder)
        git.enter(names)
        if files.verdict(on: names, isFolder: true) == false {
            // `!/src` after `/*` only undoes `/*`; it must not also send a Git-ignored `src/.env`.
            let undoesRule = files.contains { $0.hasRule(excludingFolder: names) }
            if !(undoesRule && isKept) { rest = .everything }
        } else if rest == .whatGitKeeps, !isKept {
            rest = .nothing
        }
    }

    // MARK: Files

    /// Adds the ignore files of the current folder.
    private mutating func load() throws(FileTreeError) {
        // Like Git, don't follow a `.gitignore` that is a symlink.
        if rest == .whatGitKeeps, let bytes = try content(of: ".gitignore", follows: false) {
            if bytes.contains(0) {
                context?.warn(
                    "\(shown(".gitignore")) is not UTF-8, so Git cannot read its rules; save it as "
                        + "UTF-8")
            }
            git.add(IgnoreFile(bytes, depth: names.count))
        }
        guard let bytes = try content(of: Self.ownName, follows: true) else { return }
        guard let lines = IgnoreFile.lines(ofText: bytes) else {
            throw FileTreeError(
                .invalidPath, "\(shown(Self.ownName)) is not a text file; save it as UTF-8")
        }
        let foreign = lines.firstIndex {
            $0.first != UInt8(ascii: "#") && String(validating: $0, as: UTF8.self) == nil
        }
        if let foreign {
            context?.warn(
                "line \(foreign + 1) of \(shown(Self.ownName)) is not UTF-8, so it matches no name "
                    + "that is; save the file as UTF-8")
        }
        files.append(IgnoreFile(lines: lines.map { $0[...] }, depth: names.count))
    }

    private func content(of name: String, follows: Bool) throws(FileTreeError) -> [UInt8]? {
        let (top, local) = (Descriptor.workingDirectory, path + [.slash] + name.utf8)
        let kind = top.status(of: FileName(local))?.kind
        guard kind == .file || (kind == .link && follows) else { return nil }
        guard let file = top.openFile(FileName(local), follows: follows), let status = file.status
        else { throw .system("read", String(decoding: local, as: UTF8.self)) }
        guard status.sizeBytes <= IgnoreFile.sizeBytesMax else {
            throw FileTreeError(
                .limit,
                "\(shown(name)) is larger than the limit of "
                    + "\(IgnoreFile.sizeBytesMax >> 20) MiB for an ignore file")
        }
        guard let bytes = file.read(count: Int(status.sizeBytes)) else {
            throw .system("read", String(decoding: local, as: UTF8.self))
        }
        return bytes
    }

    private func shown(_ name: String) -> String {
        FileTreeError.quoted(path + [.slash] + name.utf8)
    }

    private static func has(_ name: [UInt8], in folder: [UInt8]) -> Bool {
        Descriptor.workingDirectory.rawStatus(of: FileName(folder + [.slash] + name)) != nil
    }
}
