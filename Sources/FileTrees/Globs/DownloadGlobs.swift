import Model

/// The patterns of `--download`, relative to the root of a tree.
///
/// A matching folder selects everything below it. Wildcards also match a leading dot.
package struct DownloadGlobs: Sendable {
    private struct Pattern {
        let text: String
        let glob: PathGlob
        let isForFolders: Bool
        /// The pattern's components before the first with a wildcard.
        let literalPath: TreePath

        func matches(_ names: [ArraySlice<UInt8>], isFolder: Bool) -> Bool {
            glob.matches(isForFolders && !isFolder ? names.dropLast() : names[...], orParent: true)
        }
    }

    private var patterns: [Pattern] = []
    /// Literal paths that also match; `parents` are the folders above them.
    private var paths: Set<TreePath> = []
    private var parents: Set<TreePath> = []

    /// Matches one path literally.
    init(path: TreePath) {
        add(path)
    }

    /// Matches these paths literally; none may be the root.
    package init(paths: [TreePath]) {
        for path in paths { add(path) }
    }

    /// Parses patterns, and refuses those that are malformed or lead out of `/work`.
    package init(_ texts: [String]) throws(FileTreeError) {
        guard texts.count <= TaskFiles.downloadsMax else {
            throw FileTreeError(.limit, "more than \(TaskFiles.downloadsMax) download patterns")
        }
        for text in texts {
            let subject = "the pattern \(FileTreeError.quoted(text))"
            guard !text.isEmpty, text.utf8.count <= TaskFiles.pathSizeBytesMax else {
                throw FileTreeError(
                    .invalidPath, "\(subject) must have 1 to \(TaskFiles.pathSizeBytesMax) bytes")
            }
            let path = Array(try TreePath.names(in: text).joined(separator: [.slash]))
            guard let glob = PathGlob(path[...], isUnicode: true) else {
                throw FileTreeError(
                    .invalidPath,
                    "\(subject) has an invalid '[' class or ends with a backslash; "
                        + "put a backslash before such a character to match it")
            }
            patterns.append(
                Pattern(
                    text: text, glob: glob, isForFolders: text.utf8.last == .slash,
                    literalPath: Self.literalStart(of: TreePath(unchecked: path))))
        }
    }

    /// A pattern's leading path components, before the first that contains a wildcard.
    package static func literalStart(of pattern: TreePath) -> TreePath {
        pattern.names.prefix { !$0.contains(where: #"*?[\"#.utf8.contains) }
            .reduce(.root) { $0.appending($1) }
    }

    /// Each pattern's wildcard-free prefix, then the literal paths.
    package var literalPaths: [TreePath] { patterns.map(\.literalPath) + paths.sorted() }

    /// Adds a literal path; returns `false` if it matched already.
    @discardableResult
    package mutating func add(_ path: TreePath) -> Bool {
        guard !matches(path, isFolder: false) else { return false }
        paths.insert(path)
        var parent = path.parent
        while !parent.isRoot, parents.insert(parent).inserted { parent = parent.parent }
        return true
    }

    /// Whether the path or one of its parents matches a pattern.
    package func matches(_ path: TreePath, isFolder: Bool) -> Bool {
        decision(on: path, isFolder: isFolder) == .include
    }

    /// The patterns that match no entry of a tree.
    package func unmatched(in manifest: TreeManifest, from source: some BlobSource) throws
        -> [String]
    {
        var left = patterns
        try manifest.forEachEntry(from: source) { entry in
            guard !left.isEmpty else { return }
            let names = entry.path.names
            left.removeAll {
                $0.matches(names, isFolder: entry.kind == .folder)
                    || (entry.kind == .link && entry.path.contains($0.literalPath))
            }
        }
        return left.map(\.text)
    }

    /// Whether the path, or something below it, can match.
    package func reaches(_ path: TreePath) -> Bool { decision(on: path, isFolder: true) != .skip }

    func decision(on path: TreePath, isFolder: Bool) -> PackDecision {
        let names = path.names
        if patterns.contains(where: { $0.matches(names, isFolder: isFolder) }) { return .include }
        var above = paths.isEmpty ? .root : path
        while !above.isRoot {
            if paths.contains(above) { return .include }
            above = above.parent
        }
        if isFolder, parents.contains(path) { return .descend }
        return isFolder && patterns.contains { $0.glob.mayMatch(below: names) } ? .descend : .skip
    }
}

extension DownloadGlobs {
    /// Those of `patterns` that match none of the deleted paths.
    package static func unmatched(_ patterns: [String], among deleted: some Collection<TreePath>)
        throws -> [String]
    {
        try patterns.filter { pattern in
            let (globs, start) = (
                try DownloadGlobs([pattern]), literalStart(of: try TreePath(pattern))
            )
            return !deleted.contains { globs.matches($0, isFolder: true) || $0.contains(start) }
        }
    }
}
