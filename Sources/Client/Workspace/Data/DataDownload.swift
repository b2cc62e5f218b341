package import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Copies a data set, or a part of it, to this machine, as `client data get` does.
package struct DataDownload {
    /// Whether local files are replaced even if the user has made or changed them.
    package var force = false
    private let name: String
    private let version: String?
    private let path: TreePath
    private let api: BlobAPI

    /// Parses a data set reference: `NAME[@VERSION][:PATH]`.
    package init(_ word: String, _ node: Connection) throws {
        let parts = try DataMount.parts(of: word)
        (name, version, path) = (parts.name, parts.version, try TreePath(parts.path ?? ""))
        api = BlobAPI(node)
    }

    /// Downloads into the folder `given`, which defaults to the data set's name, or to `.` if only
    /// a subpath is downloaded.
    package func run(to given: String?) async throws {
        guard given != "-" else {
            throw ClientFailure(
                "'data get' writes to a folder; to print a file, run: client run --data \(name):set "
                    + "cat \(Shell.quoted("set/\(path.isRoot ? "FILE" : "\(path)")"))")
        }
        let view = try await find()
        let (reader, destination) = (PartReader(api), given ?? (path.isRoot ? name : "."))
        reader.interruption.begin()
        let bar = ProgressBar("downloading", totalBytes: path.isRoot ? view.tree.sizeBytes : nil)
        defer { bar.finish() }
        let part = ResultPart(writer: .task, files: view.tree)
        let user = LocalUser.current
        let header = user.header(
            task: "", name: name, path: path.isRoot ? "" : "\(path)", to: destination,
            isRenaming: MergePlace(path: destination).namesCopy)
        do {
            let lines = try await reader.read(part) { [path, force] manifest, source in
                var (options, kept) = (MergeOptions(), [MergeConflict]())
                var (keptCount, backups) = (0, BackupNotices())
                (options.scope.subpath, options.policy.force) = (path, force)
                options.scope.conflictSuffix = ".\(view.version)"
                // Update what an earlier `get` wrote, but back it up: its version may have expired.
                options.records.origins = UploadCacheFolder()?.dataOrigins ?? FileOrigins()
                (options.provenance.lineage.author, options.provenance.lineage.attempt) = (
                    view.name, nil
                )
                options.records.journal = ChangeJournal(in: user.journals, header)
                options.observer.progress = { bar.update(doneBytes: $0.sizeBytes) }
                options.observer.isCanceled = { reader.interruption.signal != nil }
                options.observer.conflict = {
                    keptCount += 1
                    if kept.isEmpty { kept = [$0] }
                }
                options.observer.note = { backups.add($0) }
                options.records.journal.note = options.observer.note
                defer {
                    options.records.journal.sync()
                    bar.finish()
                    backups.take().forEach(Output.notice)
                }
                let others =
                    path.isRoot ? try Self.files(in: destination, notIn: manifest, source) : nil
                let wait = LockWait()
                try options.records.journal.locked {
                    if options.observer.isCanceled() { throw CancellationError() }
                    wait.tell($0)
                } _: {
                    try Self.merge(manifest.tree.digest, from: source, into: destination, options)
                }
                return kept.map { Self.text(about: $0, count: keptCount) }
                    + [
                        others.map {
                            "\(Shell.quoted(destination)) also has \($0), which this version of the "
                                + "set lacks; for an exact copy, get it into a new folder"
                        }
                    ].compactMap { $0 }
            }
            bar.finish()
            lines?.forEach(Output.notice)
        } catch let error as FileTreeError where error.code == .notFound && !path.isRoot {
            throw ClientFailure("the data set \(name) has no \(Shell.quoted("\(path)"))")
        } catch let error as ServerError where error.code == .notFound {
            throw ClientFailure(
                "no reachable node has the data set \(name); start the nodes that are down")
        }
    }

    private func find() async throws -> DataView {
        let found = try await api.dataSets(named: name).filter { view in
            version.map { view.tree.digest?.hasPrefix("sha256:\($0)") == true } ?? view.isCurrent
        }
        guard let view = found.first, found.count == 1 || version == nil else {
            let label = DataMount(name: name, version: version, path: "").label
            throw ClientFailure(
                found.isEmpty
                    ? "there is no data set \(label); see: client data list"
                    : "several versions start with \(label); give more digits")
        }
        return view
    }

    private static func merge(
        _ tree: BlobDigest, from source: BlobDownloader, into folder: String,
        _ options: MergeOptions
    ) throws {
        do {
            try TreeUnpacker.merge(tree, from: source, into: folder, options: options)
        } catch let error as ServerError {
            try DamagedFiles.mergeRest(
                of: tree, after: error, from: source, into: folder, options: options)
        }
    }

    /// Lists the local files that the data set lacks, such as those of an earlier version.
    private static func files(
        in folder: String, notIn manifest: TreeManifest, _ source: some BlobSource
    ) throws -> String? {
        guard !Files.names(in: folder).isEmpty else { return nil }
        // Keep only hashes of paths; at worst, a collision omits a file from the list.
        var known: Set<Int> = []
        try manifest.forEachEntry(from: source) { known.insert($0.path.hashValue) }
        var (others, options, local) = (PathTally(), PackOptions(), PackSource(path: folder))
        (options.entryCountMax, options.sizeBytesMax) = (.max, .max)
        local.entryCountMax = TreeLimits.dataEntryCountMax
        // Ignore errors: an unreadable local folder must not stop the download.
        try? TreePacker.forEachFile(of: [local], options: options) {
            if !known.contains($0.hashValue) { others.add($0) }
        }
        return others.text
    }

    private static func text(about conflict: MergeConflict, count: Int) -> String {
        let remedy =
            conflict.reason == .changedLocally ? "add --force" : "move yours away, and get it again"
        return
            "kept your \(Shell.quoted(conflict.path)), and saved the set's as \(Shell.quoted(conflict.savedAs))"
            + (count > 1 ? "; likewise \(count - 1) more" : "")
            + "; to replace such files, \(remedy)"
    }
}
