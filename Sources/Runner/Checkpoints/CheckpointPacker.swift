import FileTrees
import Model

/// Stores checkpoint folders as trees.
struct CheckpointPacker: Sendable {
    let blobs: BlobStore
    let limit: LargeJobLimit
    /// The size limit for a checkpoint folder, in bytes.
    let sizeBytesMax: UInt64

    /// The shortest time without changes that counts as a quiet moment.
    static let quietTimeMin: Duration = .milliseconds(500)

    /// Stores the folder, unless it is unchanged since the previous tree; blocks the thread.
    ///
    /// - Parameters:
    ///   - folder: The folder to store.
    ///   - version: The folder's surveyed version; `nil` to always pack.
    ///   - previous: The tree that the core knows.
    ///   - mapped: Files that may change without a new timestamp.
    ///   - outputs: Adds the job's other outputs, once the folder has been read whole.
    ///   - isCanceled: Aborts the read.
    ///   - pack: Overrides how the folder is packed.
    ///   - isWhole: Checks afterwards that the read is consistent.
    /// - Returns: `nil` if `isWhole` rejected the read.
    /// - Throws: An error for `CheckpointFailure.init(_:in:)`.
    func store(
        _ folder: CheckpointFolder, version: BlobDigest?, previous: BlobDigest?,
        mapped: Set<TreePath> = [], outputs: OutputsPacker? = nil,
        isCanceled: @escaping () -> Bool = { false },
        pack: ((TreeWriter, PackOptions) throws -> FileTree)? = nil,
        isWhole: () throws -> Bool = { true }
    ) throws -> CheckpointResult? {
        if mapped.isEmpty, let version, folder.isStored(version, as: previous) { return .unchanged }
        return try limit.run { ticket in
            let writer = blobs.writer(for: .outputs)
            var options = PackOptions()
            options.sizeBytesMax = sizeBytesMax
            options.progress = { ticket.admit($0, isCanceled: isCanceled) }
            (options.isCanceled, options.uncachedPaths) = (isCanceled, mapped)
            let own = try pack?(writer, options) ?? folder.pack(into: writer, options: options)
            guard try isWhole() else { return nil }
            let packed = outputs?.add(to: own, into: writer, options, previous: previous)
            let tree = packed?.tree ?? own
            if let notice = folder.work.removalNotice {
                throw CheckpointFailure(.noSpace, detail: notice)
            }
            try writer.commit(tree)
            if let version {
                // No survey has the tree's digest, so outputs that were busy get another turn.
                folder.remember(
                    tree.digest,
                    as: packed?.isCurrent == false ? tree.digest : mapped.isEmpty ? version : nil)
            }
            guard tree.digest != previous else { return .unchanged }
            return packed?.remark.map { .storedWithRemark(tree, $0) } ?? .stored(tree)
        }
    }

    /// Stores an ended container's final checkpoint, or sets it aside if it may be half-written.
    ///
    /// This call blocks.
    func storeFinal(
        _ folder: CheckpointFolder, _ request: CheckpointRequest, _ paths: ContainerPaths
    ) throws -> CheckpointResult {
        if let liveSync = LiveSyncPacker(folder, self) {
            return try liveSync.storeFinal(request, paths)
        }
        let end = try FolderEnd(of: folder, request.occasion, paths)
        guard request.step == .whole else {
            let moves = FolderJournal.savedMoves(of: folder)
            let ending = RankPart.End(end, request.occasion, moves: moves)
            let part = PartPacker(folder: folder, blobs: blobs)
            return try store(
                folder, version: nil, previous: nil,
                pack: { try part.pack(into: $0, options: $1, end: ending) }) ?? .unchanged
        }
        let survey = end.survey
        let outputs = OutputsPacker(ending: folder, self, request, paths)
        if folder.isStored(survey.version, as: request.previous) {
            // A program that keeps failing must not push the previous checkpoint out with copies of this one.
            guard outputs != nil, end.wasStopped else { return .unchanged }
            return try store(folder, version: nil, previous: request.previous, outputs: outputs)
                ?? .unchanged
        }
        guard let file = end.doubtfulFile, survey.finding != .notFolder,
            survey.hasFiles || request.previous != nil
        else {
            return try store(
                folder, version: survey.version, previous: request.previous, outputs: outputs)
                ?? .unchanged
        }
        if let last = request.previous ?? folder.lastTree { folder.planRollback(to: last) }
        let failure = CheckpointFailure(.interrupted, detail: FileTreeError.quoted("\(file)"))
        switch try? store(folder, version: nil, previous: request.previous, outputs: outputs) {
        case .stored(let tree)?, .storedWithRemark(let tree, _)?: return .setAside(tree, failure)
        case .unchanged?: return .unchanged
        default: throw failure
        }
    }
}

extension CheckpointFailure {
    /// The checkpoint failure to report when `file` is still being written.
    static func busy(_ file: TreePath, _ what: String) -> CheckpointFailure {
        CheckpointFailure(.busy, detail: "\(FileTreeError.quoted("\(file)")) \(what)")
    }

    /// Classifies an error from reading or storing a folder.
    init(_ error: any Error, in work: WorkFolder) {
        if let failure = error as? CheckpointFailure {
            self = failure
            return
        }
        let (ofTree, ofStore) = ((error as? FileTreeError)?.code, (error as? BlobError)?.code)
        let cause: Cause =
            if ofTree == .limit || ofStore == .tooLarge {
                .tooLarge
            } else {
                ofTree == .noSpace || ofStore == .noSpace ? .noSpace : .failed
            }
        self.init(cause, detail: work.describe(error))
    }
}
