import Glibc

/// The paths in `/etc` that symbolic links in the host's `/usr` point to.
///
/// Distributions move a program's settings to `/etc` and leave a link that the program needs.
struct EtcLinks {
    /// The links' targets, sorted.
    private(set) var targets: [String] = []
    private let host: String
    private let settingsNames: [String]
    private var installed = FileStamps()
    private var directoryCount = 0

    /// How many levels below `/usr` are searched.
    private static let depthMax = 6
    /// How many directories are searched at most; a large installation has about 20,000.
    private static let directoriesMax = 100_000
    /// Large directories that have no links into `/etc`.
    private static let skipped: Set<String> = [
        "__pycache__", "dist-packages", "doc", "firmware", "fonts", "go", "icons", "include",
        "locale", "man", "modules", "node_modules", "site-packages", "src", "texmf-dist",
        "zoneinfo",
    ]
    /// Paths that change when software is installed.
    private static let signs = [
        "/usr/bin", "/usr/lib", "/usr/share", "/usr/local", "/usr/local/bin", "/usr/local/lib",
        "/usr/local/share", "/var/lib/dpkg/status",
    ]

    /// Searches the host's `/usr`; `host` is the prefix of the host's paths.
    init(host: String) {
        self.host = host
        settingsNames = Files.names(in: "\(host)/etc")
        for path in EtcLinks.signs { installed.add(host + path) }
        search(["usr"])
        targets = Set(targets).sorted()
    }

    /// Whether the links found are still current: no software seems to have been installed since.
    var isCurrent: Bool { installed.areCurrent && Files.names(in: "\(host)/etc") == settingsNames }

    private mutating func search(_ directory: [String]) {
        directoryCount += 1
        let path = host + Files.path(directory)
        guard directoryCount <= EtcLinks.directoriesMax else { return }
        _ = Files.forEachEntry(in: path) { name, kind in
            guard kind != DT_REG else { return }
            if kind != DT_DIR, let link = Files.linkTarget("\(path)/\(name)") {
                let target = Files.components(ofLink: link, in: directory)
                if target.count > 1, target[0] == "etc" { targets.append(Files.path(target)) }
            } else if directory.count < EtcLinks.depthMax, !EtcLinks.skipped.contains(name) {
                search(directory + [name])
            }
        }
    }
}
