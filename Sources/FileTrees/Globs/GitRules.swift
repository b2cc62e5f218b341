/// Decides which entries Git does not ignore, from `git ls-files` or else from ignore files.
///
/// Git lists neither folders nor special files, so the ignore files always decide for those.
struct GitRules {
    /// The ignore files, lowest precedence first.
    private var files: [IgnoreFile] = []
    private var userFile: IgnoreFile?
    /// Git's file list, and the depth of the folder that it is relative to.
    private var listing: (paths: GitListing, depth: Int)?
    /// Whether Git ignores this folder or one above it; then only tracked files are kept.
    private(set) var isIgnored = false

    /// Starts at the top of a working tree, which is at `depth` in the walk.
    init(top: [UInt8], depth: Int, excludesPath: [UInt8]?) {
        func file(_ path: [UInt8]?) -> IgnoreFile? {
            path.flatMap(GitFolder.text(at:)).map { IgnoreFile($0, depth: depth) }
        }
        let folder = GitFolder(at: top + [.slash] + [UInt8].git)
        userFile = file(excludesPath.map { GitFolder.path(in: $0[...], from: top) })
        let own = file(folder.map { ($0.commonPath ?? $0.path) + "/info/exclude".utf8 })
        files = [userFile, own].compactMap { $0 }
    }

    /// Adds the `.gitignore` of the current folder.
    mutating func add(_ file: IgnoreFile) {
        files.append(file)
    }

    /// Uses Git's file list for the current folder from now on; `nil` for no list.
    mutating func use(_ paths: GitListing?, depth: Int) {
        listing = paths.map { ($0, depth) }
    }

    /// Enters the folder with these path components.
    mutating func enter(_ names: [ArraySlice<UInt8>]) {
        isIgnored = ignores(names, isFolder: true)
    }

    /// Drops the rules of the repository around the current folder.
    ///
    /// This is for a folder that Git ignores and in which it tracks nothing, such as a project
    /// below a home folder that is a repository with the rule `*`. Nothing of it would be sent
    /// otherwise.
    mutating func leaveRepository() {
        files = userFile.map { [$0] } ?? []
        isIgnored = false
    }

    /// The kind of entry that `git ls-files` lists at a path; `nil` if the path is not listed or
    /// there is no listing.
    func listedKind(of names: [ArraySlice<UInt8>]) -> GitListing.Kind? {
        listing.flatMap { $0.paths.kind(of: names[$0.depth...]) }
    }

    /// Whether Git keeps an entry of the current folder, that is, does not ignore it.
    func keeps(_ names: [ArraySlice<UInt8>], kind: TreeEntryKind?) -> Bool {
        if listedKind(of: names) != nil { return true }
        if listing != nil, kind == .file || kind == .link { return false }
        return !ignores(names, isFolder: kind == .folder)
    }

    private func ignores(_ names: [ArraySlice<UInt8>], isFolder: Bool) -> Bool {
        isIgnored || files.verdict(on: names, isFolder: isFolder) == true
    }
}
