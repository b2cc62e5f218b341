import Glibc
import Model

@testable import FileTrees

/// Mimics `client run --here`: uploads a user's folder for a task, and merges the changes back.
final class RoundTrip {
    let scratch: Scratch
    /// The messages for the user from the latest merge, with paths relative to the user's folder.
    private(set) var notes: [String] = []
    /// The symlinks that the user named explicitly; a merge may follow these even if they lead out
    /// of the user's folder.
    var namedLinks: [String] = []
    private let store = TestStore()
    private var since: Int64 = 0
    private var number = 0

    init() throws {
        scratch = try Scratch()
        try scratch.shell("mkdir here outside ledger")
    }

    private var cache: UploadCache { UploadCache(path: scratch["cache"]) }
    private var sent: UploadCache { UploadCache(path: scratch["sent"]) }

    /// Runs a script in the user's folder.
    @discardableResult
    func local(_ script: String) throws -> String {
        try scratch.shell("umask 022; cd here; \(script)")
    }

    /// Uploads the user's folder, and unpacks it as a new task's `/work`.
    func send() throws {
        since = scratch.settle()
        number += 1
        var options = PackOptions()
        options.cache = cache
        let source = PackSource(path: scratch["here"], usesIgnoreRules: true)
        let tree = try TreePacker.pack([source], into: store, options: options).tree
        cache.freeze(as: sent)
        try scratch.shell("rm -rf node; mkdir -p node/work")
        var unpacking = UnpackOptions()
        unpacking.baselinePath = scratch["baseline"]
        try TreeUnpacker.unpack(
            tree.digest, from: store.blobs, into: scratch["node/work"], options: unpacking)
    }

    /// Runs a script as the task.
    func task(_ script: String) throws {
        try scratch.shell("umask 022; cd node/work; \(script)")
    }

    /// Merges the task's changes into the user's folder, as a new client process would.
    ///
    /// With the `history` of earlier merges, it also deletes the files that the task has removed
    /// since. It then fetches only newer changes, unless `isWhole` is set.
    func fetch(
        after history: ChangeJournal? = nil, isWhole: Bool = false,
        _ adjust: (inout MergeOptions) throws -> Void = { _ in }
    ) throws {
        // Wait a clock tick: if a file is written and downloaded within one tick, the merge does
        // not record which task it came from.
        scratch.settle()
        let outputs = try store.pack(scratch["node/work"]) {
            $0.selection = .changed(baseline: scratch["baseline"])
        }
        var options = MergeOptions()
        options.records.origins = FileOrigins(upload: sent, ledgerFolder: scratch["ledger"])
        (options.provenance.lineage.submittedNanoseconds, options.provenance.lineage.author) = (
            since, "task \(number)"
        )
        options.policy.editNanoseconds =
            options.records.origins.firstEdit(in: scratch["here"])?.nanoseconds
        options.policy.isNamedLink = { [namedLinks] in
            namedLinks.map { "/here/\($0)" }.contains(where: $0.hasSuffix)
        }
        var lines: [String] = []
        options.observer.conflict = { lines.append("beside \($0.savedAs)") }
        options.observer.note = {
            switch $0 {
            case .replaced(let path, _): lines.append("replaced \(path)")
            case .untouched(let path, let kind, _): lines.append("\(kind) \(path)")
            case .dangling(let path, _): lines.append("dangling \(path)")
            case .respelled(let path): lines.append("respelled \(path)")
            case .unlinkable(let path, _): lines.append("unlinkable \(path)")
            case .withdrawn(let path, _): lines.append("withdrawn \(path)")
            case .companions(let others, let path, _): lines.append("moved \(others) with \(path)")
            case .unfollowed(let path, _): lines.append("unfollowed \(path)")
            case .outdated(let path, _): lines.append("outdated \(path)")
            case .swept(let path): lines.append("swept \(path)")
            case .expired(let path): lines.append("expired \(path)")
            case .evicted(let path, _): lines.append("evicted \(path)")
            case .unrecorded: lines.append("unrecorded")
            case .newStore(let path): lines.append("new store \(path.suffix(12))")
            case .grown(_, let sizeBytes): lines.append("grown to \(sizeBytes >> 20)")
            case .withheld(let path, _, _): lines.append("withheld \(path)")
            case .backdated: lines.append("backdated")
            case .partial(let path): lines.append("partial \(path)")
            }
        }
        options.records.journal = history ?? newJournal()
        options.records.journal.note = options.observer.note
        let listing = try FileListing(outputs.tree.digest, from: store.blobs)
        if history != nil {
            _ = MergeRound.begin(
                &options, listing, into: scratch["here"], isWanted: { _ in true },
                isDue: { _ in isWhole })
        }
        try adjust(&options)
        defer { notes = lines.map { $0.replacing(scratch["here/"], with: "") } }
        defer { options.records.journal.sync() }
        try options.records.journal.locked {
            try FileAppender.extend(
                TreeManifest(root: outputs.tree.digest, from: store.blobs), from: store.blobs,
                in: scratch["here"], options: &options)
            try TreeUnpacker.merge(
                outputs.tree.digest, from: store.blobs, into: scratch["here"], options: options)
            try MergeRound.withdraw(missingFrom: listing, options, comparesModes: false) { _ in true
            }
        }
    }

    var journals: JournalFolder { JournalFolder(at: scratch["journal"]) }

    func newJournal() -> ChangeJournal {
        var header = JournalHeader()
        header.root = Files.realPath(scratch["here"])
        return ChangeJournal(in: journals, header)
    }

    /// Takes the latest download back, and returns each path's outcome.
    @discardableResult
    func undo() -> [String] {
        journals.files().prefix(1).flatMap {
            Undo($0, in: journals, FileOrigins(ledgerFolder: scratch["ledger"]), isDryRun: false)
                .outcomes
        }.map { "\($1) \($0.dropFirst(Files.realPath(scratch["here"]).count + 1))" }
    }

    /// Uploads the user's folder, runs `script` as the task, and merges its outputs back.
    func run(_ script: String) throws {
        try send()
        try task(script)
        try fetch()
    }

    /// A summary of the user's folder, without `.magpie` and ignore files.
    var files: String { get throws { try scratch.visibleSummary("here") } }

    /// The backups of replaced files, sorted.
    var kept: String {
        get throws {
            try scratch.summary("here").split(separator: " ").compactMap {
                $0.wholeMatch(of: /\.magpie\/replaced\/[^\/]+\/(.*[^\/])/).map { String($0.1) }
            }.sorted().joined(separator: " ")
        }
    }
}

extension Scratch {
    /// Lists a folder's entries and their contents on one line, without `.magpie` and `.gitignore`.
    func visibleSummary(_ folder: String) throws -> String {
        try summary(folder).split(separator: " ")
            .filter { !$0.hasPrefix(".magpie") && !$0.hasPrefix(".gitignore") }
            .joined(separator: " ")
    }
}
