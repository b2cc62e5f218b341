import Console
import ControlAPI
import FileTrees
import Glibc
import OperatingSystem

/// Sorts the names that a task looked for in its home by what they are on this machine (decision 128).
struct MissedPaths {
    /// What may go with later runs; none lies inside another.
    private(set) var offers: [HomeOffer] = []
    /// The paths that the project's settings have come to send since.
    private(set) var saved: [String] = []
    /// The settings that speak of a login, and what surely has one; neither is ever offered.
    private(set) var (doubtful, keys) = ([String](), [String]())
    /// The folders that are too large to send on a guess.
    private(set) var large: [String] = []
    /// What the task did not see in folders that it listed, and that cannot go whole.
    private(set) var listed: [String] = []
    /// The paths that cannot be home paths, each with the reason.
    private(set) var refused: [(name: String, obstacle: String)] = []

    private let finder: HomePathFinder
    private let cause: String
    private let sent: [String]

    /// The folders of the home that programs share, so that only a name in them says anything.
    static let sharedFolders = [".config", ".local", ".local/share"]
    /// The largest folder that is offered.
    private static let sizeBytesMax: UInt64 = 1 << 30
    /// The most entries of a folder with a login that are offered one by one.
    private static let entryCountMax = 24
    /// Parts of the names of caches, logs and the like, which change no result.
    private static let trivia = [
        "cache", "history", ".lock", ".log", ".pid", "readme", "telemetry",
    ]

    /// Sorts `names`, which are relative to the home; `cause` is how a question introduces each.
    ///
    /// Names that were offered before are `areSorted`: a folder among them has no login at its top.
    /// `sent` are the home paths that the task had.
    init(
        _ names: [String], cause: String, sent: [String] = [], areSorted: Bool = false,
        _ finder: HomePathFinder
    ) {
        (self.finder, self.cause, self.sent) = (finder, cause, sent)
        for name in names.sorted() where Self.isPlain(name) {
            guard name == "*" || name.hasSuffix("/*") else {
                add(name, splits: !areSorted)
                continue
            }
            let folder = String(name.dropLast(2))
            let path = "\(finder.home.real)/\(folder)"
            if finder.visible.project.top.lies(in: LocalPath(path).normalized) {
                addUnseen(in: folder)
            } else if !Self.sharedFolders.contains(folder) {
                add(folder, splits: true)
                if large.last == folder { addUnseen(in: large.removeLast()) }
            }
        }
    }

    /// Whether a task's text is a relative path that a terminal and `magpie.toml` take as it is.
    private static func isPlain(_ name: String) -> Bool {
        LocalPath(name).namesInsideFolder?.joined(separator: "/") == name
            && !name.unicodeScalars.contains {
                $0.properties.generalCategory == .control || $0 == "\u{FFFD}"
            }
    }

    private mutating func add(_ name: String, splits: Bool) {
        let (typed, file) = ("\(finder.home.real)/\(name)", finder.visible.project.file)
        guard Files.exists(typed), !wasSent(name), !file.keepsHome(typed), !Self.isInstalled(typed),
            !offers.contains(where: { name.lies(in: $0.name) })
        else { return }
        let real = LocalPath(typed).destination
        guard !file.homePaths.contains(where: { real.lies(in: LocalPath($0).destination) }) else {
            return saved.append(name)
        }
        let isHidden = finder.home.isHidden(typed) || finder.home.isHidden(real)
        let chain = finder.paths(for: typed, allowsDots: true)
        guard let end = chain.last, end.link?.isForeign != true else {
            if !isHidden, !finder.taken.contains(where: { $0.lies(in: typed) }),
                finder.visible.missing(typed) != nil
            {
                refused.append((name, finder.obstacle(to: typed)))
            }
            return
        }
        guard end.link == nil else { return offer(name, size: "a link") }
        guard !isHidden || Self.hasContent(end.real) else { return }
        let isFolder = Files.isDirectory(end.real)
        let finding = LoginSearch.search(end, isStrict: isHidden)
        let entries = Files.names(in: end.real).sorted()
        switch finding {
        case .clean(let sizeBytes) where !isFolder || sizeBytes <= Self.sizeBytesMax,
            .unread(let sizeBytes) where !splits && sizeBytes <= Self.sizeBytesMax:
            offer(name, size: UsageText.bytes(sizeBytes))
        case _ where LoginSearch.isKey(Array(name.utf8)): keys.append(name)
        case .unread, .doubtful, .key:
            // A tool keeps its keys beside its settings.
            guard splits, isFolder, entries.count <= Self.entryCountMax else { fallthrough }
            for entry in entries where Self.isPlain(entry) {
                add("\(name)/\(entry)", splits: false)
            }
        default:
            if finding == .key, !isFolder {
                keys.append(name)
            } else if finding == .doubtful || finding == .key {
                doubtful.append(name)
            } else {
                large.append(name)
            }
        }
    }

    private mutating func addUnseen(in folder: String) {
        let project = finder.visible.project
        listed += Files.names(in: "\(finder.home.real)/\(folder)").sorted().filter {
            !$0.hasPrefix(".")
        }.map { folder.isEmpty ? $0 : "\(folder)/\($0)" }.filter { name in
            let path = "\(finder.home.real)/\(name)"
            return !([project.top] + finder.taken).contains { $0.lies(in: path) }
                && !wasSent(name) && !project.file.keepsHome(path)
        }
    }

    /// Whether the task had all that is at a path.
    private func wasSent(_ name: String) -> Bool {
        sent.contains(name)
            || sent.contains { $0.lies(in: name) }
                && Files.names(in: "\(finder.home.real)/\(name)").allSatisfy {
                    wasSent("\(name)/\($0)")
                }
    }

    private mutating func offer(_ name: String, size: String) {
        offers.removeAll { $0.name.lies(in: name) }
        offers.append(HomeOffer(cause: cause, name: name, size: size))
    }

    /// Whether a path belongs to an environment, or to the installation that holds environments.
    private static func isInstalled(_ path: String) -> Bool {
        LocalPath(path).ancestry.contains { PythonEnvironment(at: $0) != nil }
    }

    /// Whether there is anything at a path but empty files and `trivia`.
    private static func hasContent(_ path: String) -> Bool {
        let name = (LocalPath(path).name ?? "").lowercased()
        guard let status = Files.status(path), !trivia.contains(where: { strstr(name, $0) != nil })
        else { return false }
        return status.isDirectory
            ? LocalPath(path).entries.contains(where: hasContent) : status.st_size > 0
    }
}
