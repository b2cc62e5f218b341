import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Finds what lets a task's ranks, or an array's chunks, download into one folder.
final class PartSharing {
    /// A rank or chunk may overwrite its own files and those older than the download, but not another's.
    struct Share {
        var lineage: Lineage
        /// What was sent to the array that first ran the chunk.
        var earlierUpload: FileOrigins?
        let startNanoseconds: Int64
        /// The files that a retry has written again.
        let replaced: Set<TreePath>
        /// Whether the part has a path that exists here; the upload cache is slow to load and save.
        var replacesFile = false
        let noun: String
        /// The name of the part's version in a line on a conflict.
        let version: String
    }

    /// The run folders of a part that get another name.
    struct Separation {
        var suffixes: [TreePath: String] = [:]
        /// The member's index, if it has such folders.
        var member: String?
    }

    private let task: TaskView
    private let session: DownloadSession
    private lazy var grid = try? task.spec?.checkedGrid()
    /// What the first array in a chain of retries was sent.
    private lazy var firstUpload = task.array?.retryOf?.first.flatMap {
        UploadCacheFolder()?.origins(for: $0)
    }
    private lazy var runFolders = RunFolders()
    /// The download's start time; older local files can't be from another rank or chunk.
    private lazy var startNanoseconds = Self.nextFileTime()

    private var noun: String { task.ranks == nil ? "member" : "rank" }

    init(of task: TaskView, _ session: DownloadSession) {
        (self.task, self.session) = (task, session)
    }

    /// Throws unless a part may merge into the folder that an earlier part has created.
    func checkJoin(_ path: String) throws {
        guard LocalPath(path).linkTarget == nil || LocalPath(path).type != S_IFDIR else {
            throw ClientFailure(
                "another \(noun) has made \(path) a link to a folder; copy them into a "
                    + "new folder, whose name ends with a slash")
        }
    }

    /// Describes a rank or chunk; `nil` for a whole task.
    func share(
        of merge: PartMerge, _ manifest: TreeManifest, _ reader: PartReader,
        _ source: BlobDownloader
    ) throws -> Share? {
        let part = merge.part
        guard let (_, indices) = part.share else { return nil }
        let values = UInt32(indices).flatMap { task.ranks == nil ? grid?.text(of: $0) : nil }
        var share = Share(
            lineage: session.provenance(of: part).lineage, startNanoseconds: startNanoseconds,
            replaced: try reader.replacedFiles(of: part, manifest), noun: noun,
            version: "the version of \(part.label)" + (values.map { " (\($0))" } ?? ""))
        share.lineage.group = share.lineage.author
        share.lineage.author += " \(indices)"
        if part.isInherited, let earlier = task.array?.retryOf {
            share.earlierUpload = firstUpload
            // The other chunks of its array are no ancestors of this one.
            share.lineage.ancestors = share.lineage.ancestors.map {
                earlier.contains($0) ? "\($0) \(indices)" : $0
            }
        }
        // A merge may overwrite files unchanged since a cutoff time, so cap that time at the
        // download's start. Otherwise, if the task ID's timestamp is in the future, one part could
        // overwrite another's file.
        share.lineage.submittedNanoseconds = share.lineage.submittedNanoseconds.map {
            min($0, startNanoseconds)
        }
        if let unstored = part.unstored, unstored.error == nil {
            session.notices.partialParts.append(part.label)
        }
        guard session.plan.cache != nil, !part.isRound else { return share }
        try manifest.forEachEntry(from: source) { entry in
            guard !share.replacesFile, entry.kind != .folder else { return }
            let name = FileName(Array("\(merge.place.path)/".utf8) + entry.path.bytes)
            share.replacesFile = Descriptor.workingDirectory.rawStatus(of: name) != nil
        }
        return share
    }

    /// Renames a tool's per-run output folder if another array member or run used the same name.
    func separation(of merge: PartMerge, _ manifest: TreeManifest, _ source: BlobDownloader) throws
        -> Separation
    {
        let (part, destination) = (merge.part, merge.place)
        let all = try runFolders.find(in: manifest, from: source, below: merge.selection.subpath)
        guard !all.isEmpty else { return Separation() }
        let options = merge.options
        let found = all.filter { !options.scope.isExcluded($0) }
        let member = session.plan.isApart ? nil : part.members(in: task)?.prefix(while: \.isNumber)
        let sweep = task.array?.retryOf?.first ?? task.member?.array ?? task.id
        let top = session.user.real(destination.path) + (destination.namesCopy ? "" : "/")
        let depth = max(LocalPath("\(options.scope.subpath)").names.count - 1, 0)
        var (own, suffixes) = (options, [TreePath: String]())
        // A retry without checkpoints starts over, as a second run would.
        if task.array == nil, task.checkpointFolders.isEmpty {
            own.provenance.lineage.ancestors = task.spec?.wholeParents ?? []
        }
        own.provenance.lineage.ancestors += [sweep] + (member.map { ["\(sweep)_\($0)"] } ?? [])
        for folder in found
        where folder != options.scope.subpath
            || !options.scope.takesContent && !destination.namesCopy
        {
            let path = LocalPath("\(folder)").names.dropFirst(depth).joined(separator: "/")
            // Claim the local path, which a copy of one subfolder shares with a copy of all results.
            let place = own.scope.localPath(of: folder, in: top)
            let real = String(decoding: place, as: UTF8.self)
            // The member that is downloaded first keeps the name, also in later downloads.
            let usual =
                member.flatMap {
                    session.origins.claim("\(sweep) \(real)", as: "\($0)")
                        ? nil : ".task-\($0)"
                } ?? ""
            func fact(_ run: String) -> String {
                RunFolders.renamingFact(of: run, isSweep: member != nil, at: real)
            }
            // A step or a retry continues the folder of its parent, under whatever name that has here.
            let parents =
                own.provenance.lineage.ancestors + (task.spec?.parents(supplying: folder) ?? [])
            let owner =
                member == nil
                ? parents.last { $0 != sweep && session.origins.knows(fact($0)) } : nil
            let isForeign =
                !session.plan.force
                && (owner != nil || LocalHistory(own).isForeign(place + usual.utf8))
            let unique = ".task-\((owner ?? sweep).suffix(12))" + (member.map { "-\($0)" } ?? "")
            guard let suffix = isForeign ? unique : usual.nonEmpty else { continue }
            if owner == nil { session.origins.claim(fact(sweep)) }
            suffixes[folder] = suffix
            let isRelative = options.scope.takesContent && destination.beyondProject == nil
            let shown =
                isRelative
                ? Files.components(path).dropFirst(options.scope.subpath.isRoot ? 0 : 1).joined(
                    separator: "/") : folder.shownFromHome
            session.notices.noteSeparated(shown + suffix, isOfSweep: !usual.isEmpty)
        }
        return Separation(
            suffixes: suffixes, member: suffixes.isEmpty ? nil : member.map(String.init))
    }

    /// Waits until the coarse clock used for file timestamps ticks, and returns the new time in
    /// Unix nanoseconds.
    private static func nextFileTime() -> Int64 {
        func now() -> Int64 {
            var time = timespec()
            clock_gettime(CLOCK_REALTIME_COARSE, &time)
            return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
        }
        let first = now()
        while now() == first { usleep(500) }
        return now()
    }
}

extension ResultPart {
    /// The indices of the array members that wrote the part; `nil` outside an array.
    func members(in task: TaskView) -> String? {
        if case .chunk(_, let indices) = writer { return indices }
        return task.member.map { "\($0.index)" }
    }
}
