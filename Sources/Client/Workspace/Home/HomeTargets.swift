import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Where a download puts the files that a task wrote in its home.
struct HomeTargets: Sendable {
    /// The home paths that were recorded on this machine when the task was submitted.
    let paths: [HomePath]
    /// Whether the files go into `.magpie-home` in the destination, instead of the user's home.
    var staysInside = false
    /// The user's home, if the user asked for the files outside `paths` too.
    var wholeHome: UserHome?

    /// The entries of a result tree that belong in the user's home, outside the project.
    struct Found {
        /// The paths to merge; links come last, after their targets.
        var paths: [HomePath] = []
        /// The files outside `paths` that a copy of the whole home would bring.
        var waiting: [TreePath] = []
        /// The entries that even such a copy leaves out.
        var refused: [TreePath] = []
        /// The local paths of the first links that are copied.
        var links: [String] = []
        /// The links, anywhere in the tree, that lead into the node's `~/.cache`.
        var cacheLinks: [(path: String, target: String)] = []
        /// The entries that the node made, and that the user has already.
        fileprivate var needless: [TreePath] = []
        fileprivate var lacksNamed = false
        fileprivate var leftBytes: UInt64 = 0

        /// Whether the results count as fetched, though some unnamed files may stay behind.
        var isEnough: Bool { !lacksNamed && leftBytes <= OutputMarks.unnamedSizeBytesMax }

        /// Adds to `omission` what the merge of one of `paths` must leave to others, or leave out.
        func omission(below place: TreePath, beside omission: PathOmission) -> PathOmission {
            var omission = omission
            let inner = paths.compactMap(\.place).filter { $0 != place && place.contains($0) }
            omission.folders += inner
            omission.files.formUnion(inner.flatMap(\.journals) + refused + needless)
            return omission
        }
    }

    /// The most links of one tree that later runs may follow.
    private static let linkCountMax = 1_000

    /// Sorts the entries under the task's home folder in `manifest`; blocks the calling thread.
    func find(
        in manifest: TreeManifest, from source: some BlobSource, _ marks: OutputMarks,
        of spec: SpecView?
    ) throws -> Found {
        // Skip paths that now pass through a symlink, which a task's download may have planted.
        let usable = paths.filter {
            LocalPath($0.real).parent.destination == LocalPath($0.real).parent.path
        }
        let byPlace = Dictionary(usable.compactMap { path in path.place.map { ($0, path) } }) { $1 }
        let named = (spec?.homePaths ?? paths.map(\.name)).compactMap(HomePath.place)
        var (found, last) = (Found(), [HomePath]())
        var current: (place: TreePath, real: String)?
        try manifest.forEachEntry(from: source) { entry in
            let (path, isLink) = (entry.path, entry.kind == .link)
            if isLink, marks.isMade(path), let target = spec?.cacheTarget(of: entry) {
                found.cacheLinks.append((path.shownFromHome, target))
            }
            guard TreePath.taskHome.contains(path), path != .taskHome else { return }
            if current?.place.contains(path) != true, let own = byPlace[path] {
                if isLink { last.append(own) } else { found.paths.append(own) }
                current = (path, own.real)
            }
            if let (place, real) = current, place.contains(path) {
                guard isLink, found.links.count < Self.linkCountMax else { return }
                let rest = path.bytes.dropFirst(place.bytes.count)
                found.links.append(real + String(decoding: rest, as: UTF8.self))
            } else if path.database.flatMap({ byPlace[$0] }) == nil, !path.isBytecode,
                !add(unrecorded: entry, to: &found), entry.kind != .folder
            {
                found.leftBytes += entry.sizeBytes
                if named.contains(where: { $0.contains(path) }) { found.lacksNamed = true }
            }
        }
        if let wholeHome { found.paths.append(HomePath(name: "", real: wholeHome.real)) }
        found.paths += last
        return found
    }

    /// Decides on an entry outside the recorded paths; returns whether it is copied or needless.
    private func add(unrecorded entry: TreeEntry, to found: inout Found) -> Bool {
        let path = entry.path
        guard let home = wholeHome else {
            if entry.kind != .folder { found.waiting.append(path) }
            return false
        }
        guard found.refused.last?.contains(path) != true else { return false }
        let name = String(path.shownFromHome.unicodeScalars.dropFirst(2))
        let local = LocalPath("\(home.real)/\(name)")
        if path.isHiddenInHome {
            // A recorded path in this dot folder has its own merge.
            if paths.contains(where: { $0.name.lies(in: name) }) {
                found.needless.append(path)
            } else {
                found.refused.append(path)
            }
            return false
        }
        if Self.isScaffolding(entry, at: local) {
            found.needless.append(path)
        } else if entry.kind != .link, local.linkTarget != nil {
            // A link deeper down may have come with a clone, so the user must have typed it.
            let isKnown = path.parent == .taskHome || paths.contains { $0.name.lies(in: name) }
            guard isKnown, HomeLinks().mayFollow(local.path), let real = local.resolved,
                !home.real.lies(in: real), !home.isHidden(real)
            else {
                found.refused.append(path)
                return false
            }
            found.paths.append(HomePath(name: name, real: real))
        } else if entry.kind == .link, found.links.count < Self.linkCountMax {
            found.links.append(local.path)
        }
        return true
    }

    /// Whether an entry may be the mount point or link by which the node stood in for `local`.
    private static func isScaffolding(_ entry: TreeEntry, at local: LocalPath) -> Bool {
        guard entry.kind != .folder, entry.sizeBytes == 0, let real = local.resolved else {
            return false
        }
        let target = String(decoding: entry.linkTarget, as: UTF8.self)
        return entry.kind == .file || target == real || target.lies(in: TaskFiles.directory)
    }

    /// A path in the task's home, written with `~`.
    static func shown(_ path: TreePath) -> String { path.shownFromHome }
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
    /// The part with the files of the task's home that are stored with this part's output marks.
    var unnamedHomeFiles: ResultPart? {
        guard let marks, marks.sizeBytes > 0 else { return nil }
        var part = ResultPart(writer: writer, files: marks, isExcerpt: true)
        part.attempt = attempt
        return part
    }
}
