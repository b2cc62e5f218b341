import Foundation
import Glibc

/// Copies the public part of the host's `/etc` into the root file system of tasks without an image.
///
/// Mounting `/etc` would be unsafe: root in a task could read any secret added to it later.
struct EtcCopy {
    /// Every path that was examined; when one changes, the copy is outdated.
    private(set) var sources = FileStamps()
    /// The paths that were left out of the copy, each with its reason.
    private(set) var omissions: [String] = []
    private let host: String
    private let destination: String
    /// Paths already handled, including their contents.
    private var done: Set<[String]> = []
    /// The directories examined so far, and whether tasks may see each.
    private var directories: [[String]: Bool] = [:]
    private var sizeBytes = 0

    /// How many entries are copied at most; a host with many packages has about 3,000.
    static let entriesMax = 50_000
    /// The largest file that is copied, in bytes.
    static let fileSizeBytesMax = 8 << 20
    /// The limit on the total size of the copy, in bytes; a few megabytes are typical.
    static let sizeBytesMax = 256 << 20
    private static let linksMax = 16
    private static let notPublic = "not readable by all users"
    private static let secretName = "its name suggests credentials"

    /// Prepares to copy `host + "/etc"` into the root file system at `destination`.
    init(host: String, destination: String) {
        self.host = host
        self.destination = destination
        sources.add("\(host)/etc")
    }

    /// Copies paths below `/etc`, and their link targets inside `/etc`.
    ///
    /// - Parameters:
    ///   - listed: Allowlisted paths. A link to a file elsewhere is replaced by that file.
    ///   - linked: What `/usr` links to.
    /// - Throws: `RunnerError` when the destination cannot be written.
    mutating func add(listed: [String], linked: [String]) throws(RunnerError) {
        for path in listed {
            let real = Files.realPath(host + path)
            let isElsewhere = !["/etc/", "/usr/"].contains { real.hasPrefix(host + $0) }
            let components = Files.components(path)
            if isElsewhere, components.count == 2, !Files.isDirectory(real) {
                done.insert(components)
                try copyFile(real, to: components)
            } else {
                try follow(components, links: 0)
            }
        }
        for path in linked { try follow(Files.components(path), links: 0) }
    }

    /// Copies a path in `/etc` along with its parent directories, copying and following any
    /// symlinks among them.
    private mutating func follow(_ path: [String], links: Int) throws(RunnerError) {
        guard path.count > 1, path[0] == "etc", links < EtcCopy.linksMax, !done.contains(path)
        else { return }
        for depth in 2..<path.count {
            let parent = Array(path[..<depth])
            if directories[parent] == nil, let target = try copyLink(parent) {
                return try follow(target + path[depth...], links: links + 1)
            }
            guard try makeDirectory(parent) else { return }
        }
        try copy(path, links: links)
    }

    private mutating func copy(_ path: [String], links: Int) throws(RunnerError) {
        guard done.count < EtcCopy.entriesMax, done.insert(path).inserted else { return }
        if done.count == EtcCopy.entriesMax { omit(["etc"], "its entries after \(done.count)") }
        let source = host + Files.path(path)
        if let target = try copyLink(path) {
            try follow(target, links: links + 1)
        } else if !Files.isDirectory(source) {
            try copyFile(source, to: path)
        } else if try makeDirectory(path) {
            for name in Files.names(in: source) { try copy(path + [name], links: links) }
        }
    }

    /// Copies a link and returns where it points; `nil` when the path is no link, or hidden.
    private func copyLink(_ path: [String]) throws(RunnerError) -> [String]? {
        guard let target = Files.linkTarget(host + Files.path(path)), !isHidden(path) else {
            return nil
        }
        let copy = destination + Files.path(path)
        guard symlink(target, copy) == 0 || errno == EEXIST else {
            throw Files.failure("create", copy)
        }
        return Files.components(ofLink: target, in: path.dropLast())
    }

    /// Copies a folder of the host's `/etc`, without its contents, if the folder is world-readable;
    /// returns whether tasks can see it.
    private mutating func makeDirectory(_ path: [String]) throws(RunnerError) -> Bool {
        if let known = directories[path] { return known }
        let source = host + Files.path(path)
        sources.add(source)
        let mode = Files.status(source)?.st_mode ?? 0
        let isShown = mode & S_IFMT == S_IFDIR && mode & 0o005 == 0o005 && !isHidden(path)
        directories[path] = isShown
        if isShown { try Files.makeDirectory(destination + Files.path(path), mode: 0o755) }
        if !isShown, mode & S_IFMT == S_IFDIR {
            omit(path, isHidden(path) ? Self.secretName : Self.notPublic)
        }
        return isShown
    }

    private mutating func copyFile(_ source: String, to path: [String]) throws(RunnerError) {
        if !isHidden(path) { sources.add(source) }
        guard let kind = Files.status(source)?.st_mode, kind & S_IFMT != S_IFDIR else { return }
        guard !isHidden(path) else { return omit(path, Self.secretName) }
        // Check the mode on the open descriptor, so that swapping the file cannot leak a secret.
        let file = Descriptor(path: source, O_NOFOLLOW | O_NONBLOCK)
        guard let file else { return omit(path, Self.notPublic) }
        guard let status = file.rawStatus, status.isFile else {
            return omit(path, "not a regular file")
        }
        guard status.st_mode & 0o004 != 0 else { return omit(path, Self.notPublic) }
        guard status.st_size <= EtcCopy.fileSizeBytesMax,
            sizeBytes + status.st_size <= EtcCopy.sizeBytesMax
        else { return omit(path, "too large") }
        guard let content = file.read(limit: status.st_size) else {
            return omit(path, "unreadable")
        }
        guard !EtcAllowlist.holdsPrivateKey(Data(content)) else {
            return omit(path, "holds a private key")
        }
        sizeBytes += content.count
        let copy = destination + Files.path(path)
        try Files.write(content, to: copy)
        chmod(copy, status.st_mode & 0o001 == 0 ? 0o644 : 0o755)
    }

    private mutating func omit(_ path: [String], _ reason: String) {
        // Don't report these files as omitted: each task gets its own version.
        let own = ["hosts", "hostname", "resolv.conf", "mtab"]
        guard path.count != 2 || !own.contains(path[1]) else { return }
        omissions.append("\(Files.path(path).debugDescription) (\(reason))")
    }

    private func isHidden(_ path: [String]) -> Bool {
        EtcAllowlist.isHidden(name: path.last ?? "")
    }
}
