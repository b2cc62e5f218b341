package import Model

/// A task's results other than those in its committed outcome (decision 115).
extension TaskRecord {
    /// The folders of the task's attempts that nodes keep on disk.
    package var keptFolders: KeptFolders { content.keptFolders?.content ?? KeptFolders() }

    /// The newest kept folder, unless stored outputs or a later success replace it as the result.
    package var resultFolder: KeptFolders.Entry? {
        guard let entry = keptFolders.entries.first(where: { $0.entryCount > 0 }),
            row(entry.token)?.started != nil, completeAttempt == nil,
            outcome?.reason.outputs.files == nil
        else { return nil }
        let isSuperseded = attempts.contains {
            $0.token >= entry.token && $0.outputs.files != nil
                || $0.token > entry.token && $0.phase == .complete
        }
        return isSuperseded ? nil : entry
    }

    /// For a task that ended unsuccessfully, an earlier attempt that succeeded but was reported too
    /// late to count.
    package var completeAttempt: AttemptRow? {
        guard let outcome, outcome.kind != .complete, kind.startsAlone, kind.owner == nil
        else { return nil }
        let last = attempts.last { $0.started != nil }
        return attempts.last {
            $0.token != last?.token && $0.phase == .complete && $0.outputs.files != nil
                && !spec.runsAgain(after: .success, $0.count)
        }
    }

    /// The last attempt of an ended task, if its node has not yet reported its files.
    package var unreportedAttempt: AttemptRow? {
        guard let outcome, outcome.reason.outputs.isEmpty, spec.files != nil,
            outcome.kind == .lost || outcome.kind == .canceled,
            let row = attempts.last(where: { $0.started != nil }), row.hasUnknownFiles,
            keptFolders[row.token] == nil
        else { return nil }
        return row
    }

    /// A synthetic digest that identifies an attempt's kept folder as a result.
    package func name(ofFolder token: FencingToken) -> BlobDigest {
        var writer = ByteWriter()
        // `ResultMarks` uses only the first eight bytes.
        writer.fixed64(token.index &+ UInt64(token.generation) << 48)
        writer.fixed64(UInt64(token.generation))
        writer.raw(id.value.bytes)
        guard let name = BlobDigest(writer.bytes) else { preconditionFailure("it has 32 bytes") }
        return name
    }

    /// The results that are not in the task's outcome: the files of an earlier attempt whose
    /// success was reported late, or else a kept folder.
    ///
    /// An attempt whose node has not reported its files gets an empty folder as a placeholder.
    var otherResults: [KeptResult] {
        guard content.keptFolders != nil || outcome?.kind ?? .complete != .complete else {
            return []
        }
        let entry = resultFolder
        let folder = (entry?.token ?? unreportedAttempt?.token).map {
            FileTree(
                digest: name(ofFolder: $0), sizeBytes: entry?.sizeBytes ?? 0,
                entryCount: entry?.entryCount ?? 0)
        }
        guard let tree = completeAttempt?.outputs.files ?? folder else { return [] }
        let place = ResultMarks.Place(tree.digest)
        return [
            KeptResult(tree: tree, isCheckpoint: false, fate: marks.fate(of: place), place: place)
        ]
    }

    /// Whether a node keeps the folder of one of the task's attempts, or may yet report one.
    var mayHaveKeptFolders: Bool {
        spec.mayHaveOutputs
            && (content.keptFolders != nil || outcome?.reason.outputs.failure != nil
                || spec.files != nil
                    && attempts.contains {
                        $0.started != nil && $0.phase <= .lost && $0.token != close?.token
                            && $0.outputs.files == nil
                    })
    }
}

extension AttemptRow {
    /// Whether the attempt is still running, or was marked as lost before its node reported its
    /// end.
    package var hasUnknownFiles: Bool {
        !phase.isTerminal || phase == .lost && ended == nil && outputs.isEmpty
    }
}
