import FileTrees
import Model

/// Merges the parts of all ranks into one checkpoint, on rank 0's node.
struct PartMerger {
    let folder: CheckpointFolder
    let blobs: BlobStore

    /// The directory of saved merge states (`SharedFolder.Memory`), one per recent tree.
    private var rounds: String { "\(folder.records)/rounds" }

    /// Merges the ranks' checkpoint parts into the previous checkpoint; blocks the thread.
    func merge(
        _ round: CheckpointRequest.Parts, _ request: CheckpointRequest,
        remark: CheckpointRemark? = nil
    ) -> CheckpointResult {
        do {
            // The readers keep the blobs on disk until the new tree is committed.
            let readers = try round.trees.map { tree in try tree.map { try blobs.reader(of: $0) } }
            let base = request.previous.flatMap { try? blobs.reader(of: $0) }
            defer { withExtendedLifetime((readers, base)) {} }
            var shared = SharedFolder(after: try lastRound(request.previous, from: base))
            var ends = RoundEnds(hasLauncher: round.hasLauncher)
            for (rank, tree) in round.trees.enumerated() where !round.unstarted.contains(rank) {
                guard let tree, let reader = readers[rank] else {
                    ends.add(lost: rank)
                    continue
                }
                let part = try RankPart(tree, from: reader)
                if part.notes.initial == nil, round.trees.count > 1 {
                    var alone = round
                    alone.trees = [round.trees[0]]
                    let remark = CheckpointRemark(.rankZeroOnly, detail: "the node of rank \(rank)")
                    return merge(alone, request, remark: remark)
                }
                // A part without `notes.initial` holds rank 0's whole checkpoint folder. Discard
                // the earlier merge state, or files deleted since the last merge would remain.
                if part.notes.initial == nil { shared = SharedFolder(after: nil) }
                try shared.add(part, of: rank, from: reader)
                ends.add(part.notes.end, of: rank, hasWritten: shared.writers.contains(rank))
            }
            shared.finish { folder.contains($0) || folder.paths.contains(where: $0.contains) }
            let remark =
                remark ?? shared.incomplete.map { CheckpointRemark(.folderIncomplete, of: $0) }
                ?? shared.conflict.map { CheckpointRemark(.ranksDiffer, of: $0) }
            return try store(shared, ends.doubt, remark, request)
        } catch {
            return .notStored(CheckpointFailure(error, in: folder.work))
        }
    }

    private func lastRound(_ tree: BlobDigest?, from reader: TreeReader?) throws
        -> (FileListing, SharedFolder.Memory)?
    {
        guard let tree, let reader, let bytes = Files.read("\(rounds)/\(tree.hex)"),
            let memory = try? SharedFolder.Memory(decoding: bytes)
        else { return nil }
        return (try FileListing(tree, from: reader), memory)
    }

    private func store(
        _ shared: SharedFolder, _ doubt: CheckpointFailure?, _ remark: CheckpointRemark?,
        _ request: CheckpointRequest
    ) throws -> CheckpointResult {
        let isFinal = request.occasion != .periodic
        func restore(_ tree: BlobDigest?, isRefusal: Bool) {
            guard isFinal, let tree, isRefusal || shared.writers.contains(where: { $0 > 0 })
            else { return }
            folder.planRollback(to: tree, isRefusal: isRefusal)
        }
        guard shared.hasChanges || request.previous == nil else {
            restore(request.previous, isRefusal: false)
            return .unchanged
        }
        if doubt != nil { restore(request.previous, isRefusal: true) }
        guard shared.listing.hasFiles else { throw CheckpointFailure(.empty) }
        let failure = doubt ?? shared.obstacle.map(CheckpointFailure.init)
        if let failure, !isFinal { throw failure }
        let writer = blobs.writer(for: .outputs)
        let tree = try shared.listing.write(into: writer)
        try writer.commit(tree)
        if let failure { return .setAside(tree, failure) }
        try Files.makeDirectory(rounds)
        try Files.replace("\(rounds)/\(tree.digest.hex)", with: shared.memory.encoded)
        for name in Files.names(in: rounds)
        where name != tree.digest.hex && name != request.previous?.hex {
            Files.remove("\(rounds)/\(name)")
        }
        restore(tree.digest, isRefusal: false)
        return remark.map { .storedWithRemark(tree, $0) } ?? .stored(tree)
    }
}

extension CheckpointRemark {
    fileprivate init(_ cause: Cause, of path: TreePath) {
        self.init(cause, detail: FileTreeError.quoted("\(path)"))
    }
}

extension CheckpointFailure {
    fileprivate init(_ obstacle: SharedFolder.Obstacle) {
        switch obstacle {
        case .overtaken(let path, let writer, let renamer):
            self.init(
                .busy,
                detail: "rank \(writer) wrote \(FileTreeError.quoted("\(path)")) again after rank "
                    + "\(renamer) had renamed its folder; give each save's temporary folder a "
                    + "name of its own"
            )
        case .movedIn(let path, let writer):
            let name = FileTreeError.quoted("\(path)")
            self.init(
                .failed,
                detail: "another rank moved \(name) into it without the files of rank \(writer); "
                    + "add --checkpoint \(name)")
        case .unseenRename(let path, let renamer):
            self.init(
                .busy,
                detail: "rank \(renamer) renamed a folder to \(FileTreeError.quoted("\(path)")) "
                    + "while its daemon was down, so it may lack the other ranks' files")
        }
    }
}
