package import APIClient
import Console
package import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Stores a local folder or file as the current version of a data set, as `client data put` does.
package struct DataUpload: Sendable {
    /// Whether an admin may replace another user's data set.
    package var force = false
    /// Whether files that are still being written are stored as far as they were read.
    package var allowsGrowth = false
    /// Whether files that look private are stored too.
    package var publishesPrivate = false

    private let name: String
    private let source: PackSource
    private let api: BlobAPI
    private let creationMask: mode_t

    /// The maximum number of tries; an upload is retried if files change or the node loses blobs.
    private static let attemptsMax = 3

    /// Checks the arguments; with `followsLinks`, symlinks are replaced by their targets.
    package init(_ name: String, from path: String, followsLinks: Bool, _ node: Connection) throws {
        guard try DataMount.parts(of: name).name == name else {
            throw InvalidInput("data put: give only a name, without a version or a path")
        }
        guard let type = LocalPath(path).type else {
            throw ClientFailure("data put: there is no file or folder \(Shell.quoted(path))")
        }
        var source = PackSource(path: path)
        if type != S_IFDIR { source.destination = try TreePath(LocalPath(path).name ?? name) }
        source.entryCountMax = TreeLimits.dataEntryCountMax
        source.keptLinkTargets = followsLinks ? [] : nil
        // Omit `.git`: its config may hold credentials, and its history may hold deleted files.
        source.omittedPaths = [try TreePath(".git")]
        source.omitsGitSecrets = true
        (self.name, self.source, api) = (name, source, BlobAPI(node))
        creationMask = umask(0o077)
        umask(creationMask)
    }

    /// Uploads the data set, registers its name, replicates it, and reports the outcome.
    package func run() async throws -> DataView {
        // Pin the connection to one node: after a failover, the uploaded blobs would be missing.
        let api = BlobAPI(try await api.connection.pinned())
        let former = try await api.check(data: name, DataCheck()).current
        if former != nil, !force { try await checkOwner(api) }
        let (result, plan, files) = try await store(api)
        try await checkUnchanged(result, since: files)
        // Check again, since another user may have taken the name during the upload.
        try await checkOwner(api)
        UploadNotices(for: SpecView(command: [])).skips(in: result).forEach(Output.notice)
        noteOmissions(result, files)
        var version = try await api.put(data: name, result.tree)
        let copies = try await copy(result.tree, wanted: plan.copies, api)
        version =
            try await api.dataSets(named: name).first { $0.version == version.version } ?? version
        let earlier =
            former.map {
                $0 == version.version ? "; nothing has changed" : "; \(name)@\($0) stays for 7 days"
            }
        Output.notice(
            "stored \(UsageText.size(version.tree)) on \(version.nodes.listed(of: version.nodes.count)); "
                + "all users of the cluster can read them\(earlier ?? "")")
        if !version.isCurrent {
            Output.notice(
                "another put has replaced this version meanwhile; it stays for 7 days, as "
                    + "\(name)@\(version.version)")
        }
        guard copies >= plan.copies else {
            throw ClientFailure(
                "tasks can use \(name), but no second node has taken a copy; the nodes keep trying, so "
                    + "keep your files until 'client data list' shows two")
        }
        return version
    }

    /// Keeps an admin from replacing another user's set by mistake; the node refuses other roles.
    private func checkOwner(_ api: BlobAPI) async throws {
        let caller = try await api.connection.access()
        guard caller.role == .admin,
            let owner = try await api.dataSets(named: name).first(where: \.isCurrent)?.owner,
            owner != caller.name
        else { return }
        guard force else {
            throw ClientFailure(
                "data put: the data set \(name) belongs to \(owner), whose new tasks would read your "
                    + "files; choose another name, or add --force to replace it")
        }
        Output.notice("replacing the data set \(name) of \(owner), who stays its owner")
    }

    /// Scans the files again, to find one that the tree may have only the beginning of.
    private func checkUnchanged(_ result: PackResult, since files: SharedUploadPlan) async throws {
        // Files that were all found in the cache have not changed since an earlier put.
        guard result.reusedSizeBytes < result.tree.sizeBytes,
            let path = try await survey(nil, present: BlobSet()).fileWritten(since: files)
        else { return }
        let cause = "\(FileTreeError.quoted("\(path)")) was written during the upload"
        guard allowsGrowth else {
            throw ClientFailure(
                "data put: \(cause), and may be cut off, so \(name) is not stored; try again when the "
                    + "files are complete, or add --allow-growth")
        }
        Output.notice("\(cause), so the set may have only a part of it")
    }

    private func store(_ api: BlobAPI) async throws -> (PackResult, DataPlanView, SharedUploadPlan)
    {
        for attempt in 1...Self.attemptsMax {
            let cache = UploadCacheFolder()?.dataCache(for: source)
            let files = try await survey(cache, present: TreeUpload.presentBlobs(in: cache, api))
            guard files.total.entryCount > 0 else {
                throw ClientFailure(
                    "data put: \(Shell.quoted(source.path)) is empty; is its disk mounted?")
            }
            let plan = try await api.check(
                data: name,
                DataCheck(sizeBytes: files.total.sizeBytes, newBytes: files.newSizeBytes))
            if attempt == 1 { plan.notices.forEach(Output.notice) }
            let bar = ProgressBar("uploading", totalBytes: files.total.sizeBytes)
            defer { bar.finish() }
            let result = try await TreeUpload.pack([source], into: BlobUploader(api), bar) {
                options in
                Self.configure(&options, cache, present: files.reusable)
                options.auditsPacks = true
            }
            guard !result.hasPartialPack else { continue }
            do {
                try await api.store(result.tree, isDataSet: true)
                return (result, plan, files)
            } catch let error as ServerError where error.status == 409 && attempt < Self.attemptsMax
            {
                // Retry: the node has removed blobs that it had reported as present.
            }
        }
        throw ClientFailure(
            "data put: the files in \(Shell.quoted(source.path)) keep changing; try again when they are complete"
        )
    }

    /// Scans all files to plan the upload, so that any error comes before data is sent.
    private func survey(_ cache: UploadCache?, present: BlobSet) async throws -> SharedUploadPlan {
        let bar = ProgressBar("looking at the files")
        defer { bar.finish() }
        return try await onThread {
            var options = PackOptions()
            Self.configure(&options, cache, present: present)
            options.progress = { bar.update(doneBytes: $0.sizeBytes) }
            let files = try SharedUploadPlan(of: [source], options: options)
            if !publishesPrivate { try refuse(files.privateFiles) }
            return files
        }
    }

    private static func configure(
        _ options: inout PackOptions, _ cache: UploadCache?, present: BlobSet
    ) {
        (options.cache, options.presentBlobs) = (cache, present)
        options.sizeBytesMax = TreeLimits.dataSizeBytesMax
        options.entryCountMax = TreeLimits.dataEntryCountMax
    }

    /// Waits for a tree's replication while it makes progress, repeating the request after each
    /// 1-hour timeout.
    private func copy(_ tree: FileTree, wanted: Int, _ api: BlobAPI) async throws -> Int {
        // Compression and earlier versions lower the amount, by how much is unknown.
        let bar = ProgressBar("copying at most \(UsageText.bytes(tree.sizeBytes)) to a second node")
        defer { bar.finish() }
        var doneBytes: UInt64 = 0
        while true {
            var bytes: UInt64 = 0
            let copies = try await api.copy(tree.digest, ack: nil) {
                bytes = $0
                bar.update(doneBytes: doneBytes + $0)
            }
            guard copies < wanted, bytes > 0, doneBytes < 2 * tree.sizeBytes else { return copies }
            doneBytes += bytes
        }
    }

    /// Fails, and names them, if the set would make private files public.
    private func refuse(_ files: PrivateFiles) throws {
        func listed(_ sample: PrivateFiles.Sample) -> String? {
            sample.paths.map { FileTreeError.quoted("\($0)") }.listed(of: sample.count).nonEmpty
        }
        let causes = [
            listed(files.likelySecrets).map { "\($0) may hold passwords or keys" },
            listed(files.closed(despite: creationMask)).map { "others may not read \($0) here" },
        ].compactMap { $0 }
        guard !causes.isEmpty else { return }
        throw ClientFailure(
            "data put: all users of the cluster can read a set, but "
                + "\(causes.joined(separator: ", and ")); move such files out of the set, or add "
                + "--publish-private")
    }

    private func noteOmissions(_ result: PackResult, _ files: SharedUploadPlan) {
        if !source.destination.isRoot {
            let path = Shell.quoted("\(name)/\(source.destination)")
            Output.notice(
                "a set is a folder, so with --data \(name) a task has the file at \(path)")
        }
        if Files.exists("\(source.path)/.git") { Output.notice("left out .git") }
        if let paths = files.repositories.text {
            Output.notice(
                "left out Git's logins, hooks, reflogs and LFS store in \(paths); the history is in the set"
            )
        }
        guard let link = result.looseLinks.first else { return }
        let more = result.looseLinks.count > 1 ? " and of others" : ""
        Output.notice(
            "the set lacks the target of the link \(FileTreeError.quoted(link.localPath))\(more); to "
                + "store the files that links lead to, add --follow-links")
    }
}
