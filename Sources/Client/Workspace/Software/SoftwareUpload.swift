import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Uploads each installed folder as a tree; an unchanged folder costs a scan and two requests.
struct SoftwareUpload: Sendable {
    let api: BlobAPI
    let plan: SoftwarePlan
    let caches: UploadCacheFolder?
    /// The submission's `--ack` level: how many nodes must store the trees.
    let ack: String?
    let notices: UploadNotices

    /// How many folders are sent at once.
    private static let concurrencyMax = 4
    /// A fixed mtime for folders, 2000-01-01, since running Python changes the real ones.
    private static let folderNanoseconds: Int64 = 946_684_800_000_000_000
    /// How long compiling Python bytecode may take before a notice is printed.
    private static let noticeDelay: Duration = .seconds(2)

    func run() async throws -> SoftwareView {
        defer { caches?.prune() }
        var trees = [FileTree?](repeating: nil, count: plan.folders.count)
        try await withThrowingTaskGroup(of: (index: Int, tree: FileTree).self) { group in
            for (index, folder) in plan.folders.enumerated() {
                if index >= Self.concurrencyMax, let done = try await group.next() {
                    trees[done.index] = done.tree
                }
                group.addTask { (index, try await send(folder)) }
            }
            for try await done in group { trees[done.index] = done.tree }
        }
        return plan.view(with: trees.compactMap { $0 })
    }

    private func send(_ folder: SoftwareFolder) async throws -> FileTree {
        let record = try await store(folder)
        for line in record.notices { Output.notice(line) }
        try await TreeUpload.copy(record.tree, ack: ack, api)
        return record.tree
    }

    private func store(_ folder: SoftwareFolder) async throws -> SoftwareCache.Record {
        let cache = try await onThread { caches?.softwareCache(for: folder.sources) }
        let interpreter = cache == nil ? nil : folder.interpreter
        var sources = folder.sources
        for index in sources.indices { sources[index].omitsBytecode = interpreter != nil }
        let (survey, modules) = try await onThread { [sources] in
            var modules: [TreePath] = []
            let survey = try SourceSurvey(sources) {
                if Bytecode.isSource($0) { modules.append($0) }
            }
            return (survey, modules)
        }
        var fingerprint = survey.fingerprint
        if let record = cache?.record(for: fingerprint), try await isStored(record.tree) {
            return record
        }
        if let cache, let interpreter {
            if await compile(modules, in: folder.path, with: interpreter, into: cache) {
                // List the bytecode cache first, so that the permissions of the user's folders
                // override those of the cache's folders.
                sources.insert(PackSource(path: cache.bytecodePath), at: 0)
            } else {
                (sources, fingerprint) = (folder.sources, nil)
            }
        }
        let result = try await TreeUpload(
            api: api, sources: sources, cache: caches?.cache(for: folder.sources),
            label: "uploading \(LocalPath(folder.place).name ?? "")",
            folderNanoseconds: Self.folderNanoseconds
        ).store()
        guard result.tree.entryCount > 0 else {
            throw InvalidInput("\(folder.path) has no files to send")
        }
        let record = SoftwareCache.Record(
            tree: result.tree, notices: notices.lines(about: result, in: folder.path))
        if let fingerprint { cache?.keep(record, for: fingerprint) }
        return record
    }

    /// Whether the node has the whole tree; asking also restarts its retention period.
    private func isStored(_ tree: FileTree) async throws -> Bool {
        do {
            try await api.store(tree)
            return true
        } catch let error as ServerError where error.status == 409 {
            return false
        }
    }

    private func compile(
        _ modules: [TreePath], in folder: String, with interpreter: String,
        into cache: SoftwareCache
    ) async -> Bool {
        let notice = Task {
            try await Task.sleep(for: Self.noticeDelay)
            Output.notice("compiling the Python files of \(folder) once, for quick imports")
        }
        defer { notice.cancel() }
        let failure = try? await onThread {
            Bytecode.update(cache, for: modules, in: folder, with: interpreter)
        }
        guard let failure else { return true }
        Output.notice(
            "could not compile the Python files of \(folder) (\(failure)); imports in the "
                + "task may be slow")
        return false
    }
}
