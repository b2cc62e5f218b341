import Console
import ControlAPI
import FileTrees
import Model
import Synchronization

/// Records the local symlinks in paths that the user typed; a download may follow these links out
/// of its destination folder.
///
/// Each link is remembered for a later `client cp`, until its target changes.
final class NamedLinks {
    /// The symlinks in this command's path arguments; trusted even if recording them on disk fails.
    private static let typed = Mutex<Set<String>>([])

    private lazy var keys = NamedLinks.typed.withLock { $0 }.union(Memo.links.lines)

    /// Whether the user has typed a path through this symlink, so that downloads may follow it.
    func contains(_ link: String) -> Bool { keys.contains(Self.key(of: link)) }

    /// Remembers the links on a path that the user has typed.
    static func add(on path: String) { add(links(on: path)) }

    /// Remembers the symlinks on the paths in a run's options.
    static func add(namedBy files: FileOptions, _ spec: SpecView) {
        let patterns = (try? DownloadGlobs(spec.files?.download ?? []))?.literalPaths ?? []
        let results = patterns + spec.checkpointFolders.compactMap { try? TreePath($0) }
        var named = results.flatMap { links(on: "\(files.top)/\($0)") }
        // Don't trust symlinks along the paths listed in magpie.toml: someone else may have written
        // that file, and the user confirmed only where the paths lead.
        let listed = files.project?.file.uploads.map(\.path) ?? []
        for source in (try? files.sources(in: ".")) ?? [] {
            guard let sent = LocalPath(source.path).resolved else { continue }
            if !listed.contains(source.path) {
                named += links(on: source.path)
            } else if let top = files.project?.top, sent.lies(in: top) {
                continue
            }
            named += links(on: "\(files.top)/\(source.destination)").filter { end(of: $0) == sent }
        }
        add(named)
    }

    /// Walks from `top` to `folder`, and returns the first symlink that points outside `top` and is
    /// not the user's own.
    static func foreignLink(toward folder: TreePath, in top: String, _ origins: FileOrigins)
        -> String?
    {
        guard let top = LocalPath(top).resolved else { return nil }
        return links(on: "\(top)/\(folder)").first { link in
            let stays = [top, LocalPath(link).parent.path].contains { place in
                end(of: link).lies(in: place)
                    && !LocalPath(LocalPath(end(of: link)).below(place)).names.contains(".git")
            }
            return !stays && !origins.isUsersLink(at: link)
        }
    }

    private static func add(_ links: [String]) {
        let keys = links.distinct.map(key)
        typed.withLock { $0.formUnion(keys) }
        _ = Memo.links.add(keys)
    }

    /// The symlinks along a path, each as its parent's real path plus its name.
    static func links(on path: String) -> [String] {
        var folder = path.isAbsolutePath ? "/" : LocalPath(".").resolved
        return LocalPath(path).names.compactMap { name in
            guard let place = folder.map({ LocalPath("\($0)/\(name)") }) else { return nil }
            folder = place.resolved
            return place.linkTarget == nil ? nil : place.normalized
        }
    }

    /// The real path of a symlink's target, which need not exist.
    private static func end(of link: String) -> String {
        let link = LocalPath(link)
        return LocalPath(link.linkTarget ?? link.path, in: link.parent.path).destination
    }

    private static func key(of link: String) -> String {
        BlobDigest(hashing: Array("\(link)\0\(end(of: link))".utf8)).hex
    }
}
