import Glibc
import Model

/// Writes the files that every task needs into its writable layer, before the layer is mounted.
///
/// They hide whatever the image has at the same paths. The task can modify them, as under docker.
struct LayerFiles {
    private let plan: ContainerPlan
    private let lower: RootTree
    private let paths: ContainerPaths
    private var upper: String { "\(paths.layer)/upper" }

    init(_ plan: ContainerPlan, _ paths: ContainerPaths) {
        self.plan = plan
        lower = RootTree(plan.lower)
        self.paths = paths
    }

    /// Writes the hosts, DNS and user files in `/etc`, and creates `/tmp` and the home directory.
    ///
    /// - Throws: `RunnerError` when the layer cannot be written.
    func write() throws(RunnerError) {
        if let settings = try makeDirectory("/etc") {
            for case (let name, let content?) in files {
                try Files.write(content, to: "\(settings)/\(name)")
                chmod("\(settings)/\(name)", 0o644)
            }
        }
        // If the task runs as its submitter, create `/tmp` only if it is not a symlink. A directory
        // in the writable layer overrides the mode and owner in the image, so a crafted symlink (or
        // home path) could otherwise open up another user's directory.
        let isTmpSafe = plan.spec.account == nil || lower.resolve("/tmp") == ["tmp"]
        if isTmpSafe, lower.entry("/tmp")?.mode != S_IFDIR | 0o1777,
            let tmp = try makeDirectory("/tmp")
        {
            chmod(tmp, 0o1777)
        }
        let user = plan.account.user
        if let (place, target) = plan.home.link,
            let parent = place.count == 1 ? upper : try makeDirectory(Files.path(place.dropLast()))
        {
            _ = symlink(target, "\(parent)/\(place.last ?? "")")
        }
        let ownHome = plan.home.variable == nil ? user.home : Files.path(plan.home.folder ?? [])
        // Create the user's home if it is missing. Ignore failure, as docker does, since an image
        // may specify a home that cannot be created.
        let isMissing = plan.tree.entry(ownHome) == nil && lower.entry(ownHome) == nil
        // The submitter's home path may already exist as an empty folder, such as `/root`. The
        // task's user must own that folder too.
        let isEmpty =
            plan.home.variable != nil && lower.entry(ownHome)?.isDirectory == true
            && Files.names(in: plan.lower + ownHome).isEmpty
        if isMissing || isEmpty,
            let home = try? makeDirectory(ownHome)
        {
            _ = chown(home, user.user, user.group)
            chmod(home, 0o700)
        }
        if let watched = WatchedHome(plan) {
            // The task's own layer gives each folder its owner, since FUSE is not ID-mapped.
            for folder in watched.folders.dropFirst().map({ Files.path(watched.top + $0) })
            where lower.entry(folder) == nil || plan.home.isInWork {
                if let made = try makeDirectory(folder) { _ = lchown(made, user.user, user.group) }
            }
            try HomeLookups(of: paths).prepare(watched, isInWork: plan.home.isInWork)
        }
        try plan.software.write(
            paths, workTarget: plan.work?.target ?? [], makeDirectory: makeDirectory)
        if plan.hasNotes { try LeftoverNotes.create(for: paths) }
        if plan.spec.startsInEmptyFolder, let folder = try makeDirectory(TaskFiles.directory) {
            _ = lchown(folder, user.user, user.group)
        }
        guard let work = plan.work else { return }
        var tree = plan.tree
        let top = Files.path(plan.home.project ?? work.target)
        for local in plan.spec.localPaths { link(local, to: top, in: &tree) }
        linkBelowHome(in: &tree)
        makeOutsideFolders(in: tree)
        guard let cache = plan.home.cache else { return }
        // Create the parents of folders mounted inside the cache, or root would own them.
        for folder in plan.software.folders where folder.target.starts(with: cache.target) {
            HomeCaches.makeFolders(
                folder.target.dropFirst(cache.target.count), in: cache.source, for: user)
        }
    }

    /// Creates the folders that `TaskSpec.outsidePaths` lie in, for the task's user to write in.
    private func makeOutsideFolders(in tree: RootTree) {
        for path in plan.spec.outsidePaths {
            guard let place = tree.resolve(path)?.dropLast(path.hasSuffix("/") ? 0 : 1),
                !place.isEmpty, isFree(place, tree), case let inside = Files.path(place),
                lower.entry(inside) == nil || Files.names(in: plan.lower + inside).isEmpty,
                let folder = try? makeDirectory(inside)
            else { continue }
            _ = lchown(folder, plan.account.user.user, plan.account.user.group)
        }
    }

    /// Symlinks the paths uploaded from the submitter's home into the task's home.
    private func linkBelowHome(in tree: inout RootTree) {
        let (user, software) = (plan.account.user, plan.spec.software)
        guard let local = plan.spec.localHome.map(Files.components), !local.isEmpty,
            let home = tree.resolve(user.home), !home.isEmpty
        else { return }
        let places = (software?.links.map(\.path) ?? []) + (software?.folders.map(\.path) ?? [])
        for path in places + plan.spec.localPaths {
            let names = Files.components(path)
            guard names.count > local.count, names.starts(with: local) else { continue }
            let place = home + names.dropFirst(local.count)
            // Make the task's user own the parent folders, so that the task can create caches
            // beside an uploaded path.
            for depth in (home.count + 1)..<place.count {
                let inside = Files.path(place[..<depth])
                guard tree.resolve(inside) == Array(place[..<depth]), isFree(place[..<depth], tree),
                    lower.entry(inside) == nil, let folder = try? makeDirectory(inside)
                else { continue }
                _ = lchown(folder, user.user, user.group)
            }
            link(Files.path(place), to: path, in: &tree)
        }
    }

    /// Creates a symlink, unless a file or mount is in the way.
    private func link(_ path: String, to target: String, in tree: inout RootTree) {
        guard let place = tree.resolve(path), let name = place.last, isFree(place[...], tree),
            tree.entry(path) == nil,
            !tree.mounts.contains(where: { $0.target.starts(with: place) }),
            let parent = place.count == 1
                ? upper : try? makeDirectory(Files.path(place.dropLast())),
            symlink(target, "\(parent)/\(name)") == 0
        else { return }
        tree.addLink(at: place, to: target)
    }

    /// Whether a resolved path is in the writable layer rather than under a mount.
    private func isFree(_ place: ArraySlice<String>, _ tree: RootTree) -> Bool {
        !["proc", "sys", "dev"].contains(place.first)
            && tree.holder(of: Array(place)).map(plan.home.isBackedByWork) != false
    }

    private var files: [(name: String, content: [UInt8]?)] {
        let loopback = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"
        var hosts = plan.spec.options.network != .none ? Files.read("/etc/hosts") ?? [] : []
        if !hosts.isEmpty { hosts.append(UInt8(ascii: "\n")) }
        if !hosts.contains(Array("localhost".utf8)) { hosts += loopback.utf8 }
        if let rank = Rank(plan.spec) {
            hosts = rank.hosts.hostsFile(from: hosts)
        } else {
            hosts += "127.0.1.1\t\(plan.hostname)\n".utf8
        }
        return [
            ("hosts", hosts), ("hostname", Array("\(plan.hostname)\n".utf8)),
            ("resolv.conf", resolverSettings),
            ("passwd", plan.account.passwd), ("group", plan.account.group),
        ]
    }

    private var resolverSettings: [UInt8]? {
        let path = "/etc/resolv.conf"
        return switch plan.spec.options.network {
        case .none: nil
        case .host: Files.read(path) ?? []
        case .outbound: Array(OutboundNetwork.resolverSettings(from: Files.text(path) ?? "").utf8)
        }
    }

    /// Creates a directory in the writable layer, following the image's symlinks; returns its host
    /// path.
    ///
    /// The directory gets the owner and mode that it has in the image, since an overlay takes both
    /// from its upper layer.
    ///
    /// - Returns: `nil` if a component of the path is not a directory in the image.
    private func makeDirectory(_ path: String) throws(RunnerError) -> String? {
        guard let components = lower.resolve(path), !components.isEmpty else { return nil }
        if let names = plan.home.pathInWork(components) {
            return paths.work.makeFolders(names, for: plan)
        }
        for depth in 1...components.count {
            let inside = Files.path(components[..<depth])
            let original = lower.entry(inside)
            guard original?.isDirectory != false else { return nil }
            guard mkdir(upper + inside, 0o755) == 0 else {
                if errno == EEXIST, Files.isDirectory(upper + inside) { continue }
                if errno == EEXIST { return nil }
                throw Files.failure("create", upper + inside)
            }
            guard let original else { continue }
            // On a rootless node the owner may be unmapped; root then owns the directory.
            _ = chown(upper + inside, original.owner, original.group)
            chmod(upper + inside, original.mode & 0o7777)
        }
        return upper + Files.path(components)
    }
}
