import Glibc
import Model

/// Puts the files that every task needs into its writable layer, before the layer is mounted.
///
/// They hide those of the image, links included, and the task can change them as under docker.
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

    /// Writes the names, name servers and account, and makes `/tmp` and the home directory.
    ///
    /// - Throws: `RunnerError` when the layer cannot be written.
    func write() throws(RunnerError) {
        if let settings = try makeDirectory("/etc") {
            for case (let name, let content?) in files {
                try Files.write(content, to: "\(settings)/\(name)")
                chmod("\(settings)/\(name)", 0o644)
            }
        }
        // A directory in the layer overrides the mode and owner of the one below it, so a link
        // or a home in a user's root file system must not open another's directory.
        let isTmpSafe = plan.spec.account == nil || lower.resolve("/tmp") == ["tmp"]
        if isTmpSafe, lower.entry("/tmp")?.mode != S_IFDIR | 0o1777,
            let tmp = try makeDirectory("/tmp")
        {
            chmod(tmp, 0o1777)
        }
        let user = plan.account.user
        // An image may name a home that cannot exist; docker runs such a task, too.
        if plan.tree.entry(user.home) == nil, lower.entry(user.home) == nil,
            let home = try? makeDirectory(user.home)
        {
            _ = chown(home, user.user, user.group)
            chmod(home, 0o700)
        }
        try plan.software.write(
            paths, workTarget: plan.work?.target ?? [], makeDirectory: makeDirectory)
        if plan.hasNotes { try LeftoverNotes.create(for: paths) }
        if let work = plan.work { linkLocalPaths(to: work.target) }
    }

    /// Lets the submitter's paths of the folder lead to `/work`, where the container has room for them.
    private func linkLocalPaths(to work: [String]) {
        var tree = plan.tree
        for local in plan.spec.localPaths {
            guard let place = tree.resolve(local), let name = place.last,
                !["proc", "sys", "dev"].contains(place[0]), tree.entry(local) == nil,
                !tree.mounts.contains(where: {
                    place.starts(with: $0.target) || $0.target.starts(with: place)
                }),
                let parent = place.count == 1
                    ? upper : try? makeDirectory(Files.path(place.dropLast())),
                symlink(Files.path(work), "\(parent)/\(name)") == 0
            else { continue }
            tree.addLink(at: place, to: Files.path(work))
        }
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

    /// Makes a directory in the layer where the image's links lead, and returns its path on the host.
    ///
    /// An overlay shows the upper directory's owner and mode, so those of the image are copied.
    ///
    /// - Returns: `nil` when the image has something other than a directory on the way.
    private func makeDirectory(_ path: String) throws(RunnerError) -> String? {
        guard let components = lower.resolve(path), !components.isEmpty else { return nil }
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
            // A rootless node may lack the owner; the directory is root's then.
            _ = chown(upper + inside, original.owner, original.group)
            chmod(upper + inside, original.mode & 0o7777)
        }
        return upper + Files.path(components)
    }
}
