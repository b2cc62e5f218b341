import Console
import ControlAPI
import FileTrees
import Model

/// Tells where a download has put the files that it replaced, and what `undo` keeps or has lost.
struct BackupNotices {
    /// Whether files were backed up since the task has changed Git's state.
    private(set) var hasGitBackups = false

    private let user = LocalUser.current
    private var replaced: [(cause: BackupCause, files: NamedFiles)] = []
    private var evicted: [(cause: RemovalCause, files: NamedFiles)] = []
    private var (withdrawn, companions, expired) = (NamedFiles(), NamedFiles(), NamedFiles())
    /// The paths of the copies that an earlier sweep had left; this one may write them again.
    private var swept: [String] = []
    private var others: [String] = []

    /// Takes in a note; ignores those on other subjects.
    mutating func add(_ note: MergeNote) {
        switch note {
        case .replaced(let path, let backup):
            let index =
                replaced.firstIndex { Self.areAlike($0.cause, backup.cause) } ?? replaced.count
            if index == replaced.count { replaced.append((backup.cause, NamedFiles())) }
            replaced[index].files.add(DownloadNotices.shown(path), in: backup.folder)
            if backup.cause == .git { hasGitBackups = true }
        case .evicted(let path, let cause):
            let index = evicted.firstIndex { $0.cause == cause } ?? evicted.count
            if index == evicted.count { evicted.append((cause, NamedFiles())) }
            evicted[index].files.add(user.shown(path))
        case .companions(let others, let path, let folder):
            let names = others.map(DownloadNotices.shown).joined(separator: " and ")
            companions.add("\(names) with the old \(DownloadNotices.shown(path))", in: folder)
        case .withdrawn(let path, let folder): withdrawn.add(user.shown(path), in: folder)
        case .swept(let path): swept.append(path)
        case .expired(let path): expired.add(user.shown(path))
        case .unrecorded(let cause):
            others.append(
                "'client undo' cannot take this download back, and would take an earlier one: \(cause)"
            )
        case .newStore(let path):
            others.append(
                "'client undo' keeps old versions in \(user.shown(path)), so that they stay on this disk; "
                    + "'git clean -x' deletes them, and 'tar' packs them with the folder; to delete them, "
                    + "run: client undo --forget")
        case .grown(let store, let sizeBytes):
            others.append(
                "old versions for 'client undo' take \(UsageText.bytes(sizeBytes)) in \(user.place(ofStore: store)); "
                    + "to free this folder's, run: client undo --forget")
        default: break
        }
    }

    /// The lines for the notes since the last call.
    mutating func take() -> [String] {
        defer { (replaced, evicted, others, expired) = ([], [], [], NamedFiles()) }
        defer { (withdrawn, companions, swept) = (NamedFiles(), NamedFiles(), []) }
        let gone = swept.filter { Files.status($0) == nil }
            .reduce(into: NamedFiles()) { $0.add(DownloadNotices.shown($1)) }
        let moves: [String?] = [
            companions.text.map {
                "moved \($0) to \(companions.place), since they do not fit the task's version"
            },
            withdrawn.text.map { "moved \($0), which the task has removed, to \(withdrawn.place)" },
            gone.text.map {
                "removed \($0), which an earlier sweep had left; 'client undo' can bring that back"
            },
            expired.text.map {
                "'client undo' cannot bring back the old \($0): it has expired, so the running task's stays"
            },
        ]
        let losses = evicted.map { cause, files in
            "'client undo' can no longer bring back an earlier version of \(files.text ?? ""), since \(Self.words(for: cause))"
        }
        return replaced.map(line) + moves.compactMap { $0 } + losses + others
    }

    private func line(_ cause: BackupCause, _ files: NamedFiles) -> String {
        let place = "the old \(files.count == 1 ? "version is" : "versions are") in \(files.place)"
        let names = files.text ?? ""
        return switch cause {
        case .history: "replaced \(names); \(place)"
        case .git:
            "the task has changed Git's HEAD, a branch or the stash, which may be why it replaced \(names); "
                + "\(place); to take that back, run: client undo"
        case .diverged:
            "replaced \(names), which each run of the schedule extends from the version that was sent; if the runs "
                + "append, the earlier one's rows are now only in \(files.place)"
        case .unkept(.failure(let failure)):
            "replaced \(names); \(place), since 'client undo' could not keep it: \(failure)"
        case .unkept(.otherDisk(let offer)):
            "replaced \(names); \(place), since 'client undo' keeps nothing on that linked disk"
                + (offer.map { "; to allow that, run: mkdir \(Shell.quoted($0))" } ?? "")
        }
    }

    /// Whether one line serves both causes; failures differ in each file's name.
    private static func areAlike(_ cause: BackupCause, _ other: BackupCause) -> Bool {
        if case (.unkept(.failure), .unkept(.failure)) = (cause, other) {
            true
        } else {
            cause == other
        }
    }

    private static func words(for cause: RemovalCause) -> String {
        switch cause {
        case .littleRoom: "old versions may take only a tenth of the free space"
        case .tooLarge: "old versions may take only 10 GiB"
        case .fullDisk: "the disk was full"
        case .tooMany: "too many later downloads are recorded"
        }
    }
}
