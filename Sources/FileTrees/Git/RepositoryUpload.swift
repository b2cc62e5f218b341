/// Completes the upload of a `.git`, so that Git works in `/work` as it does locally.
///
/// Worktrees, submodules and shared clones refer to other folders by local paths. Those folders are
/// sent inside the one `.git`, and the files that refer to them are sent rewritten. No local file
/// is changed.
package struct RepositoryUpload {
    /// A local folder to upload, and the entries to omit from it.
    private struct Place {
        let local: [UInt8]
        let destination: TreePath
        let omitted: [[UInt8]]
    }

    /// The path in the tree of the `.git` that the user asked to upload.
    private let home: TreePath
    /// Non-`nil` if `.git` is sent implicitly with a project; its credentials are then left out.
    private let project: IgnoreContext?
    /// Whether the task's `.git` will replace the user's, and so must not gain settings.
    private let comesBack: Bool
    private let git: GitProgram?
    private var places: [Place] = []
    private var sources: [PackSource] = []
    /// The Git folders whose config and `info/alternates` are already rewritten for the upload.
    private var adapted: Set<[UInt8]> = []

    /// The largest store of Git LFS that goes with a project; it repeats the files in the working tree.
    static let lfsSizeBytesMax: UInt64 = 1 << 30

    /// Returns `sources` plus nested repositories, and the folders that each `.git` source refers
    /// to; `environment` locates the user's Git and its settings.
    ///
    /// - Throws: `FileTreeError` if a `.git` in `sources` leads to no repository, or the sources
    ///   cannot be walked.
    package static func completing(
        _ sources: [PackSource], environment: [String: String], comesBack: Bool = false
    ) throws -> [PackSource] {
        func isGit(_ source: PackSource) -> Bool {
            source.destination.name == .git && source.path.split(separator: "/").last == ".git"
        }
        var result = sources.filter { !isGit($0) }
        let named = sources.filter(isGit).sorted {
            ($0.destination.parent, $0.path) < ($1.destination.parent, $1.path)
        }
        guard !named.isEmpty else { return sources }
        let nested = try nestedRepositories(in: result)
        var done: Set<TreePath> = []
        for source in named where done.insert(source.destination).inserted {
            guard let folder = GitFolder(at: Array(source.path.utf8)) else {
                throw FileTreeError(
                    .notFound,
                    "\(FileTreeError.quoted(source.path)) does not lead to a Git repository; if "
                        + "that was moved, run 'git worktree repair' in it")
            }
            var upload = RepositoryUpload(
                home: source.destination, project: source.ignoreContext, comesBack: comesBack,
                environment: environment)
            try upload.send(folder.path, to: source.destination)
            try upload.add(folder)
            for entry in nested where source.destination.parent.contains(entry.destination) {
                // Skip a broken `.git`: Git fails there locally too.
                guard let folder = GitFolder(at: entry.local),
                    done.insert(entry.destination).inserted
                else { continue }
                let way = Self.way(from: entry.destination.parent, to: try upload.add(folder))
                try upload.rewrite(
                    entry.local, at: entry.destination, as: "gitdir: ".utf8 + way + [.newline])
            }
            result += upload.sources
        }
        return result
    }

    /// The `PackSource` that uploads a project's `.git`; `nil` if `path` leads to no repository.
    package static func source(at path: String, to destination: TreePath, in project: IgnoreContext)
        -> PackSource?
    {
        guard GitFolder(at: Array(path.utf8)) != nil else { return nil }
        var source = PackSource(path: path, destination: destination)
        source.ignoreContext = project
        return source
    }

    private init(
        home: TreePath, project: IgnoreContext?, comesBack: Bool, environment: [String: String]
    ) {
        (self.home, self.project, self.comesBack) = (home, project, comesBack && project == nil)
        git = GitProgram(environment: environment)?.withoutRepositoryVariables
    }

    /// Finds the `.git` entries in uploaded folders, except those already uploaded in full.
    private static func nestedRepositories(in sources: [PackSource]) throws -> [Place] {
        var found: [Place] = []
        try MergedWalk(sources, isUntrusted: false).run { item in
            guard item.status.kind == .folder, item.path.name != .git, !item.isEmptied else {
                return false
            }
            let local = item.localBytes + [.slash] + [UInt8].git
            if let status = Descriptor.workingDirectory.status(of: FileName(local)),
                status.kind != .folder || item.source.usesIgnoreRules
            {
                let destination = item.path.appending([UInt8].git[...])
                found.append(Place(local: local, destination: destination, omitted: []))
            }
            // Skip ignored folders: walking their data twice would slow every run.
            return !item.isIgnored
        }
        return found
    }

    // MARK: Folders

    /// Uploads a worktree's Git folder and all that it refers to; returns its path in the tree.
    @discardableResult
    private mutating func add(_ folder: GitFolder) throws -> TreePath {
        let destination = try place(folder.path)
        try adapt(folder.path, at: destination)
        guard let common = folder.commonPath else { return destination }
        // Omit the folders that belong to other working trees.
        let shared = try place(common, omitting: ["modules", "worktrees"])
        try adapt(common, at: shared)
        try rewrite(
            folder.path + "/commondir".utf8,
            at: destination.appending(Array("commondir".utf8)[...]),
            as: Self.way(from: destination, to: shared) + [.newline])
        return destination
    }

    /// Returns a local folder's path in the tree, first adding the folder to the upload if needed.
    private mutating func place(_ local: [UInt8], omitting names: [String] = []) throws -> TreePath
    {
        for place in places where (local + [.slash]).starts(with: place.local + [.slash]) {
            let rest = local.dropFirst(place.local.count).split(separator: .slash)
            if let first = rest.first, place.omitted.contains(Array(first)) { continue }
            return rest.reduce(place.destination) { $0.appending($1) }
        }
        let destination = home.appending(Array("magpie-\(places.count)".utf8)[...])
        try send(local, to: destination, omitting: names.map { Array($0.utf8) })
        return destination
    }

    private mutating func send(
        _ local: [UInt8], to destination: TreePath, omitting names: [[UInt8]] = []
    ) throws {
        let names =
            names + (project == nil ? [] : GitSecrets.omittedNames(in: try Self.text(local)))
        places.append(Place(local: local, destination: destination, omitted: names))
        var source = PackSource(path: try Self.text(local), destination: destination)
        source.omittedPaths = names.map { destination.appending($0[...]) }
        (source.outranksOthers, source.isIgnored) = (true, project != nil)
        sources.append(source)
        if names.contains(Array("lfs".utf8)) { addLargeFiles(of: source) }
    }

    /// Adds the versions that Git LFS keeps in a Git folder, without its logs, unless they are too large.
    private mutating func addLargeFiles(of folder: PackSource) {
        let name = "lfs/objects"
        var store = PackSource(
            path: "\(folder.path)/\(name)",
            destination: folder.destination.appending(Array(name.utf8)[...]))
        (store.outranksOthers, store.isIgnored) = (true, true)
        var options = PackOptions()
        options.sizeBytesMax = Self.lfsSizeBytesMax
        if (try? TreePacker.measure([store], options: options)) != nil { sources.append(store) }
    }

    // MARK: Files that name local paths

    private mutating func adapt(_ folder: [UInt8], at destination: TreePath) throws {
        guard adapted.insert(folder).inserted else { return }
        for name in GitSecrets.configNames {
            let local = folder + [.slash] + name
            guard let text = GitFolder.text(at: local) else { continue }
            var rest = Self.withoutWorkingTree(
                project == nil ? text : GitSecrets.removed(from: text))
            if name == GitSecrets.configNames[0], comesBack {
                try GitSettings.requireOwnFilter(in: folder, config: text)
            } else if name == GitSecrets.configNames[0] {
                rest += GitSettings.inclusion
                try rewrite(
                    local, at: destination.appending(GitSettings.name[...]),
                    as: GitSettings.text(for: folder, from: git))
            }
            if rest != text { try rewrite(local, at: destination.appending(name[...]), as: rest) }
        }
        // Send the user's global ignore rules; otherwise Git would list the files that they ignore
        // as untracked.
        if let rules = project?.userRules, Files.exists(try Self.text(folder) + "/HEAD") {
            let name = Array("info/exclude".utf8)
            let own = GitFolder.text(at: folder + [.slash] + name) ?? []
            try rewrite(
                folder + "/HEAD".utf8, at: destination.appending(name[...]),
                as: rules + [.newline] + own)
        }
        let objects = Array("objects".utf8)
        try addAlternates(of: folder + [.slash] + objects, at: destination.appending(objects[...]))
    }

    /// Uploads the other object stores that a Git object store lists in `info/alternates`.
    private mutating func addAlternates(of objects: [UInt8], at destination: TreePath) throws {
        let name = Array("info/alternates".utf8)
        let local = objects + [.slash] + name
        guard adapted.insert(objects).inserted, let text = GitFolder.text(at: local) else { return }
        var lines: [UInt8] = []
        for line in text.split(separator: .newline) {
            guard let other = GitFolder.resolved(GitFolder.path(in: line, from: objects)) else {
                lines += line + [.newline]
                continue
            }
            let place = try place(other)
            try addAlternates(of: other, at: place)
            lines += Self.way(from: destination, to: place) + [.newline]
        }
        try rewrite(local, at: destination.appending(name[...]), as: lines)
    }

    private mutating func rewrite(
        _ local: [UInt8], at destination: TreePath, as content: [UInt8]
    ) throws {
        sources.append(
            PackSource(path: try Self.text(local), destination: destination, content: content))
    }

    /// A config without `core.worktree`; Git then uses the folder in which it found `.git`.
    private static func withoutWorkingTree(_ settings: [UInt8]) -> [UInt8] {
        var isInCore = false
        let lines = settings.split(separator: .newline, omittingEmptySubsequences: false).filter {
            let line = String(decoding: $0, as: UTF8.self).lowercased().filter { !$0.isWhitespace }
            if line.hasPrefix("[") { isInCore = line.hasPrefix("[core]") }
            return !(isInCore && line.hasPrefix("worktree="))
        }
        return Array(lines.joined(separator: [.newline]))
    }

    /// The relative path from a folder of the tree to another.
    private static func way(from folder: TreePath, to target: TreePath) -> [UInt8] {
        let shared = zip(folder.names, target.names).prefix { $0 == $1 }.count
        let up = folder.names.dropFirst(shared).map { _ -> ArraySlice<UInt8> in [.dot, .dot] }
        let names = up + target.names.dropFirst(shared)
        return names.isEmpty ? [.dot] : Array(names.joined(separator: [.slash]))
    }

    private static func text(_ path: [UInt8]) throws(FileTreeError) -> String {
        guard let text = String(validating: path, as: UTF8.self) else {
            throw FileTreeError(
                .invalidPath,
                "cannot send the repository \(FileTreeError.quoted(path)): its path is not UTF-8; "
                    + "rename its folder")
        }
        return text
    }
}

extension [UInt8] {
    /// The name `.git`.
    static let git = Array(".git".utf8)
}

extension FileTreeError {
    /// Quotes a path of raw bytes for an error message.
    static func quoted(_ path: [UInt8]) -> String {
        quoted(String(decoding: path, as: UTF8.self))
    }
}
