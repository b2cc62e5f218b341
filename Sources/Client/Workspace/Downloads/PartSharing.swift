import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Sets the merge options that let a task's ranks, or an array's chunks, download into one folder.
final class PartSharing {
    private let task: TaskView
    private let isApart: Bool
    private let local: LocalMerge
    private lazy var grid = try? task.spec?.checkedGrid()
    /// What the first array in a chain of retries was sent.
    private lazy var firstUpload = task.array?.retryOf?.first.flatMap {
        UploadCacheFolder()?.origins(for: $0)
    }
    private lazy var runFolders = RunFolders()
    /// The download's start time; older local files can't be from another rank or chunk.
    private lazy var startNanoseconds = Self.nextFileTime()

    private var noun: String { task.ranks == nil ? "member" : "rank" }

    init(of task: TaskView, isApart: Bool, _ local: LocalMerge) {
        (self.task, self.isApart, self.local) = (task, isApart, local)
    }

    /// Makes a part merge into the folder that an earlier part created, not into a subfolder of it.
    func join(_ path: String, _ options: inout MergeOptions) throws {
        guard LocalPath(path).linkTarget == nil || LocalPath(path).type != S_IFDIR else {
            throw ClientFailure(
                "another \(noun) has made \(path) a link to a folder; copy them into a "
                    + "new folder, whose name ends with a slash")
        }
        options.scope.takesContent = true
    }

    /// Sets the merge options so that a rank or chunk may overwrite its own files and files older
    /// than this download, but not the files of another rank or chunk.
    func share(
        _ options: inout MergeOptions, of part: ResultPart, force: Bool,
        in destination: Download.Destination,
        _ manifest: TreeManifest, _ reader: PartReader, _ source: BlobDownloader
    ) throws {
        guard let (_, indices) = part.share else { return }
        options.provenance.lineage.group = options.provenance.lineage.author
        options.provenance.lineage.author += " \(indices)"
        if part.isInherited, let earlier = task.array?.retryOf {
            options.records.earlierUpload = firstUpload
            // The other chunks of its array are no ancestors of this one.
            options.provenance.lineage.ancestors = options.provenance.lineage.ancestors.map {
                earlier.contains($0) ? "\($0) \(indices)" : $0
            }
        }
        // A merge may overwrite files unchanged since a cutoff time, so cap that time at the
        // download's start. Otherwise, if the task ID's timestamp is in the future, one part could
        // overwrite another's file.
        let start = startNanoseconds
        options.provenance.lineage.submittedNanoseconds =
            options.provenance.lineage.submittedNanoseconds.map { min($0, start) }
        if force { options.policy.forcedUntilNanoseconds = start }
        let replaced = try reader.replacedFiles(of: part, manifest)
        options.scope.isExcluded = { [local, isExcluded = options.scope.isExcluded] path in
            if isExcluded(path) { return true }
            if replaced.contains(path) { local.retried.add(path) }
            return replaced.contains(path)
        }
        let values = UInt32(indices).flatMap { task.ranks == nil ? grid?.text(of: $0) : nil }
        let advice = task.ranks == nil && !isApart ? ConflictLines.apartAdvice : nil
        options.observer.conflict = { [local, noun] in
            local.conflicts.add(
                $0, change: "another \(noun) wrote too, or which has changed here",
                version: "the version of \(part.label)" + (values.map { " (\($0))" } ?? ""),
                advice: advice)
        }
        if let unstored = part.unstored, unstored.error == nil {
            local.partialParts.append(part.label)
        }
        // The cache is slow to load and save, so use it only if a file will be replaced.
        guard let cache = destination.cache else { return }
        try manifest.forEachEntry(from: source) { entry in
            guard options.records.cache == nil, entry.kind != .folder else { return }
            let name = FileName(Array("\(destination.path)/".utf8) + entry.path.bytes)
            if Descriptor.workingDirectory.rawStatus(of: name) != nil {
                options.records.cache = cache
            }
        }
    }

    /// Renames a tool's per-run output folder if another array member or run used the same name.
    func separateRunFolders(
        _ options: inout MergeOptions, of part: ResultPart, in destination: Download.Destination,
        _ manifest: TreeManifest, _ source: BlobDownloader
    ) throws {
        let found = try runFolders.find(in: manifest, from: source, below: options.scope.subpath)
            .filter {
                !options.scope.isExcluded($0)
            }
        guard !found.isEmpty else { return }
        let member = isApart ? nil : part.members(in: task)?.prefix(while: \.isNumber)
        let sweep = task.array?.retryOf?.first ?? task.member?.array ?? task.id
        let top = local.user.real(destination.path) + (destination.namesCopy ? "" : "/")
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
                    local.origins.claim("\(sweep) \(real)", as: "\($0)")
                        ? nil : ".task-\($0)"
                } ?? ""
            func fact(_ run: String) -> String {
                RunFolders.renamingFact(of: run, isSweep: member != nil, at: real)
            }
            // A step or a retry continues the folder of its parent, under whatever name that has here.
            let parents =
                own.provenance.lineage.ancestors + (task.spec?.parents(supplying: folder) ?? [])
            let owner =
                member == nil ? parents.last { $0 != sweep && local.origins.knows(fact($0)) } : nil
            let isForeign =
                !destination.force
                && (owner != nil || LocalHistory(own).isForeign(place + usual.utf8))
            let unique = ".task-\((owner ?? sweep).suffix(12))" + (member.map { "-\($0)" } ?? "")
            guard let suffix = isForeign ? unique : usual.nonEmpty else { continue }
            if owner == nil { local.origins.claim(fact(sweep)) }
            suffixes[folder] = suffix
            let isRelative = options.scope.takesContent && !destination.isHomePath
            let shown =
                isRelative
                ? Files.components(path).dropFirst(options.scope.subpath.isRoot ? 0 : 1).joined(
                    separator: "/") : HomeTargets.shown(folder)
            local.noteSeparated(shown + suffix, isOfSweep: !usual.isEmpty)
        }
        guard !suffixes.isEmpty else { return }
        if part.share == nil, let member { options.scope.conflictSuffix += "-\(member)" }
        if let suffix = suffixes.removeValue(forKey: options.scope.subpath) {
            options.scope.name = (options.scope.name ?? options.scope.subpath.name) + suffix.utf8
        }
        (options.scope.separateFolders, options.records.cache) = (suffixes, nil)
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
