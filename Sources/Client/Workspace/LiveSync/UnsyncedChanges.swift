import Console
import ControlAPI
import FileTrees
import Model

/// Finds the local changes in what a task of `--sync` gets only at its submission.
struct UnsyncedChanges {
    private let spec: SpecView?
    private let record: SyncRecord
    private let id: String
    /// The Unix time of the submission.
    private let sentNanoseconds: Int64
    private var top: String { record.folder.top }

    /// How many entries of each folder outside the project are searched.
    private static let searchedCountMax = 2_000

    init(of task: TaskView, _ record: SyncRecord) {
        (spec, id, self.record) = (task.spec, task.id, record)
        sentNanoseconds = Lineage(of: task).submittedNanoseconds ?? .max
    }

    /// The changed files in checkpoint folders.
    var checkpointFiles: [TreePath] {
        checkpointFolders.flatMap { record.changes(below: $0, since: sentNanoseconds) }
    }

    /// The checkpoint folders that the user has deleted or emptied, after the task had files in them.
    var clearedCheckpoints: [TreePath] {
        checkpointFolders.filter { folder in
            guard Files.names(in: "\(top)/\(folder)").isEmpty else { return false }
            if let isThere = record.hasFetchedFile(below: folder) { return isThere }
            // The record does not tell whether the task still has its inputs there, so they count once.
            return UploadCacheFolder()?.origins(for: id).hasSentFile(below: folder) == true
                && !Memo.advice.add(["\(id) \(folder)"]).isEmpty
        }
    }

    /// The environments in which packages have been installed.
    var environments: [String] {
        installedFolders.filter { folder in
            // An installer adds or renames a package's record; running a program only adds bytecode.
            Self.packageFolders(of: folder).filter(isChanged).flatMap { LocalPath($0).entries }
                .contains {
                    [".dist-info", ".json"].contains(where: $0.hasSuffix) && isChanged($0)
                }
        }
    }

    /// The first changed file of each other folder outside the project, such as a library's source.
    var outsideFiles: [String] {
        let homePaths = spec?.localHome.flatMap { home in spec?.homePaths?.map { "\(home)/\($0)" } }
        return (installedFolders.filter { Self.packageFolders(of: $0).isEmpty } + (homePaths ?? []))
            .filter { !$0.lies(in: top) }.compactMap(firstChange)
    }

    private var checkpointFolders: [TreePath] {
        (spec?.checkpointFolders ?? []).compactMap { try? TreePath($0) }.filter { !$0.isRoot }
    }

    private var installedFolders: [String] {
        (spec?.software?.folders.map(\.path) ?? []).map {
            $0.lies(in: TaskFiles.directory)
                ? "\(top)/\(LocalPath($0).below(TaskFiles.directory))" : $0
        }
    }

    private static func packageFolders(of folder: String) -> [String] {
        let sites = Files.names(in: "\(folder)/lib").filter { $0.hasPrefix("python") }
            .map { "\(folder)/lib/\($0)/site-packages" }
        return (sites + ["\(folder)/conda-meta"]).filter { Files.exists($0) }
    }

    private func isChanged(_ path: String) -> Bool {
        Files.status(path)?.modifiedNanoseconds ?? 0 > sentNanoseconds
    }

    /// Searches breadth first, without hidden files and bytecode, which tools rewrite all the time.
    private func firstChange(in folder: String) -> String? {
        var pending = [folder][...]
        for _ in 0..<Self.searchedCountMax {
            guard let path = pending.popFirst() else { break }
            guard let status = Files.status(path) else { continue }
            if status.isFile, status.modifiedNanoseconds > sentNanoseconds { return path }
            guard status.isDirectory, pending.count < Self.searchedCountMax else { continue }
            pending += Files.names(in: path).filter {
                !$0.hasPrefix(".") && !$0.hasSuffix("~") && $0 != "__pycache__"
            }.map { "\(path)/\($0)" }
        }
        return nil
    }
}
