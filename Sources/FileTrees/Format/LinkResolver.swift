import Model

/// Follows the links on a path as a task would, as far as they stay in `/work`.
package struct LinkResolver {
    /// Where a path leads.
    package struct Route: Hashable, Sendable {
        /// The resolved path, which need not exist.
        package var end: TreePath
        /// The symlinks that were followed while resolving the path.
        package var links: [TreePath]
    }

    /// The most links followed in one path, as in Linux.
    static let linkCountMax = 40

    private let target: (TreePath) -> [UInt8]?

    /// Creates a resolver that reads symlinks through `target`, which returns `nil` for non-links.
    ///
    /// `target` gets paths whose parents are already resolved. `tops` are other absolute paths of
    /// `/work`: links into them, like links into `/work`, count as inside the tree.
    init(tops: [String] = [], target: @escaping (TreePath) -> [UInt8]?) {
        self.target = { path in
            guard let text = target(path) else { return nil }
            guard let top = tops.first(where: { (text + [.slash]).starts(with: "\($0)/".utf8) })
            else { return text }
            return Array(TaskFiles.directory.utf8) + text.dropFirst(top.utf8.count)
        }
    }

    /// Creates a resolver for the symlinks in a tree.
    package init(_ manifest: TreeManifest, from source: some BlobSource, tops: [String] = []) throws
    {
        var targets: [TreePath: [UInt8]] = [:]
        try manifest.forEachEntry(from: source) {
            if $0.kind == .link { targets[$0.path] = $0.linkTarget }
        }
        self.init(tops: tops) { [targets] in targets[$0] }
    }

    /// Where the path leads; `nil` if that is outside `/work`, or the links form a loop.
    package func resolve(_ path: TreePath) -> Route? {
        var route = Route(end: .root, links: [])
        var rest = Array(path.names.reversed())
        while let name = rest.popLast() {
            if name == [.dot] { continue }
            if name == [.dot, .dot] {
                guard !route.end.isRoot else { return nil }
                route.end = route.end.parent
                continue
            }
            let next = route.end.appending(name)
            guard let target = target(next) else {
                route.end = next
                continue
            }
            route.links.append(next)
            let isAbsolute = target.first == .slash
            guard route.links.count <= Self.linkCountMax,
                let names = isAbsolute
                    ? Self.names(inWork: target) : target.split(separator: .slash)
            else { return nil }
            if isAbsolute { route.end = .root }
            rest += names.reversed()
        }
        return route
    }

    /// The components after `/work` in an absolute path; `nil` if it is not in `/work`.
    static func names(inWork path: [UInt8]) -> [ArraySlice<UInt8>]? {
        let names = path.split(separator: .slash).filter { $0 != [.dot] }
        guard names.first?.elementsEqual(TaskFiles.directory.utf8.dropFirst()) == true else {
            return nil
        }
        return Array(names.dropFirst())
    }
}
