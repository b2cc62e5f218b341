import ControlAPI
package import FileTrees

/// The entries of a tree that are downloaded, found by reading its manifest.
package struct FileSelection {
    /// Which files the user asked to download.
    package enum Request: Sendable {
        /// All files, except that the top-level `.git` and Python bytecode are included only if
        /// `patterns` select them.
        case all(patterns: [String])
        /// A file, a folder or a glob, as `client cp` takes it.
        case path(String)
        /// One file or folder, saved as `name`; with `fills`, only a folder's contents are copied.
        case entry(TreePath, name: String, fills: Bool)

        /// An empty path means everything.
        init(_ path: String) { self = path.isEmpty ? .all(patterns: []) : .path(path) }

        /// The `--download` patterns of an attached run.
        var patterns: [String] { if case .all(let patterns) = self { patterns } else { [] } }

        /// The path that the user has named; empty for all files.
        var path: String { if case .path(let path) = self { path } else { "" } }
    }

    /// The file or folder that is copied.
    private(set) var subpath = TreePath.root
    /// The symlink's name, if the path that the user gave is a symlink to `subpath`.
    private var name: [UInt8]?
    /// The literal paths among the `--download` patterns.
    private var namedPaths: [TreePath] = []
    /// Whether a folder's content is copied instead of the folder.
    private var takesContent = false
    /// How many entries are selected, and the size of the files among them.
    private(set) var entryCount = 0
    private(set) var sizeBytes: UInt64 = 0
    /// The number of selected entries that are not folders; `lastFile` is the last of them.
    private(set) var fileCount = 0
    private(set) var lastFile: TreeEntry?
    /// The journal files of the selected databases, which are copied too; `hasRowsInJournal` says
    /// whether any holds data.
    private var journals: Set<TreePath> = []
    private(set) var hasRowsInJournal = false
    /// Whether entries were left out because they are in the top-level `.git`.
    private(set) var omitsGit = false
    /// The tree's files that hold Git's `HEAD`, a branch or the stash, selected or not.
    private(set) var gitState: Set<TreePath> = []

    /// Whether the selection has every file that a full download would copy.
    private(set) var isWhole = true

    /// Whether the tree has `CheckpointMarks`, which are metadata and not the task's files.
    private var hasMarks = false
    /// Whether Python bytecode is skipped: its paths would break local tracebacks.
    private var omitsBytecode = false
    private var globs: DownloadGlobs?
    /// The folders that match a glob or lead to a match.
    private var folders: Set<TreePath> = []
    let includesGit: Bool
    private let omission: PathOmission
    /// The local paths of the project's root; an absolute symlink that points into the project is
    /// resolved within the tree.
    private let tops: [String]

    /// Git's folder, skipped by default because its hooks would let a task run code here.
    private static let git = Array(".git".utf8)

    /// Selects entries; with `isUnfiltered`, the node has not applied the request's patterns.
    init(
        _ request: Request, in manifest: TreeManifest, from source: some BlobSource,
        omitting omission: PathOmission = PathOmission(), tops: [String] = [],
        isUnfiltered: Bool = false
    ) throws {
        (self.omission, self.tops) = (omission, tops)
        switch request {
        case .all(let patterns):
            includesGit = patterns.contains(where: FileSelection.namesGit)
            omitsBytecode = patterns.isEmpty
            namedPaths = try DownloadGlobs(patterns).literalPaths
            if isUnfiltered, !patterns.isEmpty { globs = try DownloadGlobs(patterns) }
            try collect(manifest, source)
        case .entry(let path, let local, let fills):
            (includesGit, omitsBytecode) = (false, true)
            (subpath, name, takesContent) = (path, fills ? nil : Array(local.utf8), fills)
            try collect(manifest, source)
        case .path(let text):
            includesGit = FileSelection.namesGit(text)
            subpath = try TreePath(text)
            takesContent =
                text.fields(separatedBy: "/").last == "." || subpath == .taskHome
                || subpath == .outside
            let pattern = subpath
            try follow(manifest, source)
            // Treat `*`, `?` and `[` as a glob only if no file has that literal name.
            let start = DownloadGlobs.literalStart(of: pattern)
            guard entryCount == 0, start != pattern else { return }
            (subpath, takesContent) = (start, true)
            try follow(
                manifest, source,
                rest: String(decoding: pattern.bytes.dropFirst(start.bytes.count), as: UTF8.self))
        }
    }

    /// The selected entries, as a merge takes them.
    var scope: MergeScope {
        var scope = MergeScope()
        (scope.subpath, scope.name, scope.takesContent) = (subpath, name, takesContent)
        (scope.journals, scope.namedPaths, scope.isExcluded) = (journals, namedPaths, excludes)
        return scope
    }

    /// Whether an entry at or below `subpath` is left out, with all that is below it.
    private func excludes(_ path: TreePath) -> Bool {
        if isHidden(path) || omission.contains(path) { return true }
        guard let globs, !path.contains(subpath), !journals.contains(path) else { return false }
        return !folders.contains(path) && !globs.matches(path, isFolder: false)
    }

    /// Whether a pattern of `--download` asks for a `.git`, or for a part of one.
    static func namesGit(_ pattern: String) -> Bool {
        (try? TreePath(pattern)).map(isInGit) ?? false
    }

    private static func isInGit(_ path: TreePath) -> Bool {
        path.bytes.prefix { $0 != UInt8(ascii: "/") }.elementsEqual(git)
    }

    /// Whether even `git status` may write this file in `.git`, by itself or through Git LFS.
    private static func isByProduct(_ path: TreePath) -> Bool {
        path.name.elementsEqual("index".utf8)
            || ["/hooks/", "/lfs/"].contains { "\(path)".contains($0) }
    }

    private func isHidden(_ path: TreePath) -> Bool {
        isNoResult(path) || !includesGit && FileSelection.isInGit(path)
    }

    private func isNoResult(_ path: TreePath) -> Bool {
        hasMarks && CheckpointMarks.folder.contains(path) || omitsBytecode && path.isBytecode
    }

    /// Resolves the symlinks in `subpath` and selects the target or, if `rest` is given, the
    /// entries below the target that match that glob.
    ///
    /// For a dangling symlink, the link itself is selected.
    private mutating func follow(
        _ manifest: TreeManifest, _ source: some BlobSource, rest: String? = nil
    ) throws {
        let named = subpath
        let end = try LinkResolver(manifest, from: source, tops: tops).resolve(named)?.end ?? named
        for path in end == named ? [named] : [end, named] where entryCount == 0 {
            (subpath, name) = (path, path == named || path.isRoot ? nil : named.name)
            globs = try rest.map { try DownloadGlobs(["./\(path)/\($0)"]) }
            try collect(manifest, source)
        }
    }

    private mutating func leaveOut(_ entry: TreeEntry) {
        if CheckpointMarks.begin(at: entry) { hasMarks = true }
        let path = entry.path
        if entry.kind != .folder, !journals.contains(path), !isHidden(path), !path.isBytecode {
            isWhole = false
        }
    }

    private mutating func collect(_ manifest: TreeManifest, _ source: some BlobSource) throws {
        isWhole = true
        var parents: [TreePath] = []
        // The selected files whose paths are prefixes of the current entry's path. The entry may be
        // a database journal for one of them, such as `db-wal` for `db`.
        var files: [TreePath] = []
        try manifest.forEachEntry(from: source) { entry in
            if entry.kind == .file, entry.path.isGitState || entry.path.isPackedRefs {
                gitState.insert(entry.path)
            }
            files.removeAll { !entry.path.bytes.starts(with: $0.bytes) }
            if !files.isEmpty, entry.kind == .file, entry.path.database.map(files.contains) == true
            {
                journals.insert(entry.path)
                if entry.path.holdsRows(sizeBytes: entry.sizeBytes) { hasRowsInJournal = true }
            }
            guard !omission.contains(entry.path) else { return }
            guard subpath.contains(entry.path) else { return leaveOut(entry) }
            while parents.last?.contains(entry.path) == false { parents.removeLast() }
            if entry.kind == .folder { parents.append(entry.path) }
            if CheckpointMarks.begin(at: entry) { hasMarks = true }
            guard !isNoResult(entry.path) else { return }
            guard globs?.matches(entry.path, isFolder: entry.kind == .folder) != false else {
                return leaveOut(entry)
            }
            guard !isHidden(entry.path) else {
                return omitsGit = omitsGit || entry.kind != .folder && !Self.isByProduct(entry.path)
            }
            if globs != nil { folders.formUnion(parents) }
            entryCount += 1
            if entry.kind == .file {
                sizeBytes += entry.sizeBytes
                files.append(entry.path)
            }
            if entry.kind != .folder { (fileCount, lastFile) = (fileCount + 1, entry) }
        }
    }
}
