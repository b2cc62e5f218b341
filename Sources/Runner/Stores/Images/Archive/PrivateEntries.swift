import FileTrees

/// Finds what an image keeps from the other users of a system, although its packages do not.
///
/// A task is root in its container, so any user of an image can read all of it. What a later layer
/// removes or opens does not count. Decision 143 has the reasons.
struct PrivateEntries {
    private typealias Path = ArraySlice<UInt8>

    /// The private files and folders, each with the layer that has it.
    private var found: [Path: (layer: Int, isFolder: Bool)] = [:]
    /// The size of all paths that were added to `found`.
    private var sizeBytes = 0
    /// The hashes of the folders that have entries.
    private var filled: Set<Int> = []
    /// The last layer that removes a path, by its hash; with a final slash, a folder's content.
    private var removals: [Int: Int] = [:]
    private var layer = 0

    /// With more bytes of private paths, an image is refused whatever its later layers do.
    static let sizeBytesMax = 16 << 20
    /// How deep in a home logins are, as `.config/rclone/rclone.conf`; deeper ones are examples.
    private static let loginDepthMax = 3
    private static let slash = UInt8(ascii: "/")
    private static let whiteout = Array(".wh.".utf8)
    private static let opaque = Array(".wh..wh..opq".utf8)
    /// How the paths begin that distributions and their packages close.
    private static let systemPrefixes = paths(
        """
        bin/ boot/ dev/ lib/ lib64/ lost+found proc/ run/ sbin/ sys/ usr/bin/ usr/lib/ usr/lib64/
        usr/libexec/ usr/sbin/ usr/share/ var/cache/ var/db/ var/empty var/log/ var/spool/
        var/lib/apt/ var/lib/dnf/ var/lib/dpkg/ var/lib/pacman/ var/lib/polkit-1 var/lib/private
        var/lib/rpm/ var/lib/selinux/ var/lib/sss/ var/lib/sudo var/lib/systemd/ var/lib/yum/
        var/lib/zypp/ etc/apk/ etc/at. etc/audit etc/cron etc/default/cacerts etc/default/useradd
        etc/group- etc/libaudit.conf etc/pacman.d/gnupg/ etc/passwd- etc/polkit-1/ etc/securetty
        etc/security/ etc/selinux/ etc/ssh/ssh_host_ etc/ssh/sshd_config etc/subgid- etc/subuid-
        etc/sudo etc/ssl/private/ssl-cert-snakeoil.key
        """)
    /// The files that every system closes, and that are private only if they hold a password.
    private static let shadows = paths("etc/shadow etc/shadow- etc/gshadow etc/gshadow-")
    /// The folders that are closed whatever they hold; `~` is any home.
    private static let usualFolders = paths(
        "etc/ssl/private ~ ~/.cache ~/.config ~/.local ~/.local/share ~/.local/state ~/.ssh")
    /// How the paths begin that installers close in a home.
    private static let cachePrefixes = paths(
        "~/.cache/pip ~/.cache/uv ~/.cache/fontconfig ~/.local/share/jupyter ~/.gnupg/crls.d")

    private static func paths(_ text: String) -> [Path] { Array(text.utf8).split { $0 <= 0x20 } }

    /// Takes all entries of the next layer.
    mutating func add(layer stream: ByteStream, limits: ImageLimits) throws(ImageError) {
        layer += 1
        var tar = TarReader(stream, needsEnd: false)
        while let entry = try tar.next() {
            guard filled.count + removals.count <= limits.entriesMax,
                stream.countBytes <= limits.unpackedSizeBytesMax
            else { throw ImageError(.tooLarge, "\(stream.subject) is too large to be unpacked") }
            try add(entry, &tar)
        }
    }

    /// Takes the current entry of `tar`.
    mutating func add(_ entry: TarEntry, _ tar: inout TarReader) throws(ImageError) {
        guard let (parent, name) = entry.split else { return }
        guard !name.starts(with: Self.whiteout) else {
            let victim = name == Self.opaque ? [] : name.dropFirst(Self.whiteout.count)
            removals[(entry.path.dropLast(name.count) + victim).hashValue] = layer
            return
        }
        filled.insert(parent[...].hashValue)
        found[entry.path[...]] = nil
        guard try Self.isPrivate(entry, named: name, &tar) else { return }
        sizeBytes += entry.path.count
        guard sizeBytes <= Self.sizeBytesMax else { return }
        found[entry.path[...]] = (layer, entry.kind == .directory)
    }

    /// Refuses an image that has private entries, and names the first.
    func check() throws(ImageError) {
        let paths = found.filter { path, entry in
            (!entry.isFolder || filled.contains(path.hashValue))
                && !isRemoved(path, after: entry.layer)
        }.keys
        guard !paths.isEmpty || sizeBytes > Self.sizeBytesMax else { return }
        let names = paths.map { FileTreeError.quoted("/" + String(decoding: $0, as: UTF8.self)) }
        let shown = names.sorted().prefix(PrivateFiles.Sample.countMax)
        let more = names.count > shown.count ? " and \(names.count - shown.count) more" : ""
        throw ImageError(
            .privateFiles,
            "all users of the cluster can read an image, but this one has private files: "
                + "\(shown.joined(separator: ", "))\(more); remove them, or add --publish-private")
    }

    private func isRemoved(_ path: Path, after layer: Int) -> Bool {
        guard !removals.isEmpty else { return false }
        let ends = path.indices.filter { path[$0] == Self.slash }.flatMap { [$0, $0 + 1] }
        return (ends + [0, path.count]).contains {
            removals[path.prefix($0).hashValue, default: 0] > layer
        }
    }

    private static func isPrivate(_ entry: TarEntry, named name: [UInt8], _ tar: inout TarReader)
        throws(ImageError) -> Bool
    {
        let isFile = entry.kind == .regular && entry.sizeBytes > 0
        guard isFile || entry.kind == .directory else { return false }
        let needed: UInt32 = isFile ? 0o004 : 0o005
        let isClosed = entry.mode & needed != needed
        guard isClosed || isFile && PrivateFiles.isSecret(name) else { return false }
        let path = abbreviatingHome(entry.path[...])
        // A home is closed as a whole, so a login in it needs no mode of its own.
        guard isClosed else {
            return path.starts(with: "~/".utf8) && path.count { $0 == slash } <= loginDepthMax
        }
        guard !shadows.contains(path) else {
            // Each hash of crypt(3) has a dollar sign, and no locked entry does.
            var hasPassword = false
            try tar.content { if $0.contains(UInt8(ascii: "$")) { hasPassword = true } }
            return hasPassword
        }
        return !usualFolders.contains(path)
            && !(systemPrefixes + cachePrefixes).contains { path.starts(with: $0) }
    }

    /// The path with `~` in place of `root` or `home/NAME`.
    private static func abbreviatingHome(_ path: Path) -> Path {
        let names = path.split(separator: slash, maxSplits: 2)
        let depth = names[0].elementsEqual("root".utf8) ? 1 : 2
        guard depth == 1 || names[0].elementsEqual("home".utf8), names.count >= depth else {
            return path
        }
        return [UInt8(ascii: "~")] + path[names[depth - 1].endIndex...]
    }
}
