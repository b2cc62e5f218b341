import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Where a download puts the files that a task wrote outside its project.
struct HomeTargets: Sendable {
    /// The paths that were recorded on this machine when the task was submitted.
    let paths: [HomePath]
    /// Whether the files go into `.magpie-home` in the destination, instead of the user's home.
    var staysInside = false
    /// The user's home, if the files outside `paths` go there too.
    var wholeHome: UserHome?
    /// Whether the user has asked for the task's home alone.
    var isAsked = false

    /// The entries of a result tree that belong outside the project.
    struct Found {
        /// The paths to merge; links come last, after their targets.
        var paths: [HomePath] = []
        /// The files that this machine has no record for.
        var waiting: [TreePath] = []
        /// The files that a link on the way keeps out.
        var refused: [TreePath] = []
        /// The files that no download writes, such as a shell's settings.
        var guarded: [TreePath] = []
        /// The results in the home that nobody has named, and the folders above them.
        var unnamed: Set<TreePath> = []
        /// The local paths of the first links that are copied.
        var links: [String] = []
        /// The links, anywhere in the tree, that lead into the node's `~/.cache`.
        var cacheLinks: [(path: String, target: String)] = []
        /// The entries that the merge of the home leaves out.
        fileprivate var omitted: Set<TreePath> = []
        fileprivate var leftBytes: UInt64 = 0

        /// The most bytes of settings and guarded files that may stay behind in fetched results.
        private static let leftSizeBytesMax: UInt64 = 1 << 30

        /// Whether the results count as fetched.
        var isEnough: Bool {
            (waiting + refused).allSatisfy(\.isHidden) && leftBytes <= Self.leftSizeBytesMax
        }

        /// Adds to `omission` what the merge of one of `paths` must leave to others, or leave out.
        func omission(below place: TreePath, beside omission: PathOmission) -> PathOmission {
            var omission = omission
            let inner = paths.compactMap(\.place).filter { $0 != place && place.contains($0) }
            omission.folders += inner
            omission.files.formUnion(inner.flatMap(\.journals) + omitted)
            return omission
        }
    }

    /// The most links of one tree that later runs may follow.
    private static let linkCountMax = 1_000

    /// Sorts the entries from outside the project in `manifest`; blocks the calling thread.
    func find(
        in manifest: TreeManifest, from source: some BlobSource, _ marks: OutputMarks,
        of spec: SpecView?
    ) throws -> Found {
        // Skip paths that now pass through a symlink, which a task's download may have planted.
        let usable = paths.filter {
            LocalPath($0.real).parent.destination == LocalPath($0.real).parent.path
        }
        let byPlace = Dictionary(usable.compactMap { path in path.place.map { ($0, path) } }) { $1 }
        var (found, last, others) = (Found(), [HomePath](), [TreeEntry]())
        var current: (place: TreePath, real: String)?
        try manifest.forEachEntry(from: source) { entry in
            let (path, isLink) = (entry.path, entry.kind == .link)
            if isLink, marks.isMade(path), let target = spec?.cacheTarget(of: entry) {
                found.cacheLinks.append((path.shownFromHome, target))
            }
            guard isAsked ? TreePath.taskHome.contains(path) : path.isBeyondProject,
                !path.parent.isRoot
            else { return }
            if current?.place.contains(path) != true,
                let own = byPlace[path] ?? Self.sibling(at: path, ofAnyOf: byPlace)
            {
                if isLink { last.append(own) } else { found.paths.append(own) }
                current = (path, own.real)
            }
            if let (place, real) = current, place.contains(path) {
                guard isLink, found.links.count < Self.linkCountMax else { return }
                let rest = path.bytes.dropFirst(place.bytes.count)
                found.links.append(real + String(decoding: rest, as: UTF8.self))
            } else if path.database.flatMap({ byPlace[$0] }) == nil, !path.isBytecode {
                others.append(entry)
            }
        }
        add(unrecorded: others, to: &found)
        found.paths += last
        return found
    }

    /// The topmost dot names in the task's home that nobody has named, which a copy elsewhere leaves out.
    func settings(in manifest: TreeManifest, from source: some BlobSource, of spec: SpecView?)
        throws
        -> [TreePath]
    {
        guard spec?.atHome == true else { return [] }
        let named = (spec?.homePaths ?? []).compactMap(HomePath.place)
        var tops: [TreePath] = []
        try manifest.forEachEntry(from: source) { entry in
            let path = entry.path
            guard path.parent == .taskHome, path.isHidden,
                !named.contains(where: { path.contains($0) || path.database == $0 })
            else { return }
            tops.append(path)
        }
        return tops
    }

    /// The place of an entry outside the home whose name is a recorded one with an ending.
    private static func sibling(at path: TreePath, ofAnyOf recorded: [TreePath: HomePath])
        -> HomePath?
    {
        guard TreePath.outside.contains(path), path.database.flatMap({ recorded[$0] }) == nil,
            let (place, own) = recorded.first(where: {
                $0.key.parent == path.parent && path.belongs(toAnyOf: [$0.key])
            })
        else { return nil }
        let ending = String(decoding: path.bytes.dropFirst(place.bytes.count), as: UTF8.self)
        return HomePath(name: own.name + ending, real: own.real + ending)
    }

    /// Decides on the entries outside the recorded paths.
    private func add(unrecorded entries: [TreeEntry], to found: inout Found) {
        let guarded = wholeHome.map { GuardedPaths(in: $0, LocalUser.current.variables) }
        let environments = entries.map(\.path).filter {
            ["pyvenv.cfg", "conda-meta"].contains(String(decoding: $0.name, as: UTF8.self))
        }.map(\.parent)
        var wanted: Set<TreePath> = []
        for entry in entries where entry.kind != .folder {
            var path = entry.path
            guard let home = wholeHome, TreePath.taskHome.contains(path) else {
                // Empty files and links may be the node's own, for its mounts.
                if entry.sizeBytes > 0 { found.waiting.append(path) }
                found.leftBytes += entry.sizeBytes
                continue
            }
            let name = Self.name(of: path)
            if Self.isScaffolding(entry, at: LocalPath("\(home.real)/\(name)")) { continue }
            if guarded?.contains(name) == true
                || environments.contains(where: { $0.contains(path) })
            {
                found.guarded.append(path)
                found.leftBytes += entry.sizeBytes
                continue
            }
            while path != .taskHome, wanted.insert(path).inserted { path = path.parent }
        }
        guard let home = wholeHome, let guarded, !wanted.isEmpty else { return }
        var blocked: TreePath?
        for entry in entries where TreePath.taskHome.contains(entry.path) {
            let path = entry.path
            if wanted.contains(path), blocked?.contains(path) != true,
                !follow(entry, in: home, guarded, adding: &found)
            {
                blocked = path
            }
            guard !wanted.contains(path) || blocked?.contains(path) == true else { continue }
            found.omitted.insert(path)
            if wanted.contains(path), entry.kind != .folder { found.refused.append(path) }
        }
        found.unnamed = wanted
        found.paths.append(HomePath(name: "", real: home.real, isNamed: false))
    }

    /// Gives an entry behind a link of the user's a merge of its own; `false` if the link keeps it out.
    private func follow(
        _ entry: TreeEntry, in home: UserHome, _ guarded: GuardedPaths, adding found: inout Found
    ) -> Bool {
        let name = Self.name(of: entry.path)
        let local = LocalPath("\(home.real)/\(name)")
        if entry.kind == .link, found.links.count < Self.linkCountMax {
            found.links.append(local.path)
        }
        guard entry.kind != .link, local.linkTarget != nil else { return true }
        // A link deeper down may have come with a clone, so the user must have typed it.
        let isKnown = entry.path.parent == .taskHome || paths.contains { $0.name.lies(in: name) }
        guard isKnown, HomeLinks().mayFollow(local.path), let real = local.resolved,
            !home.real.lies(in: real), entry.path.isHidden || !home.isHidden(real),
            home.name(of: real).map(guarded.contains) != true
        else { return false }
        found.paths.append(HomePath(name: name, real: real, isNamed: false))
        return true
    }

    private static func name(of path: TreePath) -> String {
        String(path.shownFromHome.unicodeScalars.dropFirst(2))
    }

    /// Whether an entry may be the mount point or link by which the node stood in for `local`.
    private static func isScaffolding(_ entry: TreeEntry, at local: LocalPath) -> Bool {
        guard entry.kind != .folder, entry.sizeBytes == 0, let real = local.resolved else {
            return false
        }
        let target = String(decoding: entry.linkTarget, as: UTF8.self)
        return entry.kind == .file || target == real || target.lies(in: TaskFiles.directory)
    }
}

extension HomeTargets {
    /// The places that this machine has recorded for a task.
    init(_ record: HomeRecord) {
        self.init(paths: record.paths, wholeHome: record.home.flatMap { UserHome(["HOME": $0]) })
    }
}

extension SpecView {
    /// A link's target, if that lies in the task's `~/.cache` and was not sent from this machine.
    fileprivate func cacheTarget(of link: TreeEntry) -> String? {
        let target = String(decoding: link.linkTarget, as: UTF8.self)
        let isCached = [localHome, homeLink].contains { home in
            home.map { target.lies(in: "\($0)/.cache") } == true
        }
        guard isCached else { return nil }
        let (real, sent) = (LocalPath(target).destination, software?.folders ?? [])
        return sent.contains { target.lies(in: $0.path) || real.lies(in: $0.path) } ? nil : target
    }
}

extension ResultPart {
    /// The part with the files of the task's home that 0.7.0 and 0.8.0 stored with the output marks.
    var unnamedHomeFiles: ResultPart? {
        guard let marks, marks.sizeBytes > 0 else { return nil }
        var part = ResultPart(writer: writer, files: marks, isExcerpt: true)
        part.attempt = attempt
        return part
    }
}
