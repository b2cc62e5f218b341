/// Adds symlink targets to the files selected from a task's folder, so the links work elsewhere.
///
/// The target of an explicitly requested link is always added. For a link that is merely inside a
/// selected folder, a target among the task's inputs is not, since it may be a whole data set.
package struct LinkTargets {
    private let folder: String
    private let changes: PackSelection
    private let tops: [String]

    /// The deepest nesting of symlinks to follow; each level needs another folder traversal.
    private static let roundsMax = 8

    /// Prepares to resolve the symlinks in a task's `folder`.
    ///
    /// `changes` distinguishes the files that the task changed from its inputs. `tops` are the
    /// paths, besides `/work`, at which the container sees the folder.
    package init(in folder: String, changes: PackSelection, tops: [String] = []) {
        (self.folder, self.changes, self.tops) = (folder, changes, tops)
    }

    /// Adds the targets of the selected symlinks, if the selection is by path or pattern.
    package func adding(to selection: PackSelection) throws -> PackSelection {
        var globs: DownloadGlobs
        switch selection {
        case .all, .changed, .overlaid: return selection
        case .matching(let patterns): globs = patterns
        case .below(let path):
            guard !path.isRoot else { return selection }
            globs = DownloadGlobs(path: path)
        }
        let resolver = LinkResolver(tops: tops, target: target(of:))
        var routes = globs.literalPaths.compactMap(resolver.resolve)
        // The symlinks crossed on the way to a target. They join `globs` last, or everything that
        // they point to would be selected too.
        var passed: Set<TreePath> = []
        for round in 0...Self.roundsMax {
            var isWider = round == 0
            for route in routes {
                // Skip a symlink that points to a folder containing the link, since following it
                // would select everything.
                guard let link = route.links.first, !route.end.contains(link) else { continue }
                passed.formUnion(route.links)
                isWider = globs.add(route.end) || isWider
            }
            guard isWider, round < Self.roundsMax else { break }
            routes = try self.routes(ofLinksIn: globs, resolver)
        }
        for link in passed { globs.add(link) }
        return .matching(globs)
    }

    /// Resolves the links that `globs` match; returns those whose targets should be packed too.
    private func routes(
        ofLinksIn globs: DownloadGlobs, _ resolver: LinkResolver
    ) throws -> [LinkResolver.Route] {
        var options = PackOptions()
        options.isUntrusted = true
        options.selection = .matching(globs)
        var found: [(route: LinkResolver.Route, isAskedFor: Bool)] = []
        try SelectedWalk([PackSource(path: folder)], options: options).run { item in
            guard item.status.kind == .link, let route = resolver.resolve(item.path) else { return }
            found.append((route, !globs.matches(item.path.parent, isFolder: true)))
        }
        let isInput = inputTest()
        var latestInput: TreePath?
        return found.sorted { $0.route.end < $1.route.end }.compactMap { route, isAskedFor in
            if isInput(route.end) { latestInput = route.end }
            return isAskedFor || route.end != latestInput ? route : nil
        }
    }

    /// Returns a test for whether a path is an input; call it with paths in sorted order.
    private func inputTest() -> (TreePath) -> Bool {
        switch changes {
        case .changed(let baseline):
            let stamps = StampReader(path: baseline)
            return { stamps.stamp(of: $0) != nil }
        case .overlaid(let inputs, _):
            return { Self.parent(of: $0, in: inputs)?.status(of: FileName($0.name)) != nil }
        case .all, .matching, .below:
            return { _ in false }
        }
    }

    private func target(of path: TreePath) -> [UInt8]? {
        Self.parent(of: path, in: folder)?.linkTarget(of: FileName(path.name))
    }

    /// Opens a path's parent without following links, even if the task renames folders.
    private static func parent(of path: TreePath, in folder: String) -> Descriptor? {
        let top = Descriptor.workingDirectory.enterFolder(FileName(folder))
        return path.parent.names.reduce(top) { $0?.enterFolder(FileName($1)) }
    }
}
