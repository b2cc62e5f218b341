import FileTrees
import Glibc
import Model

/// Finds or unpacks the layers that one task mounts.
struct InputLayers {
    /// A job that unpacks files; it passes each write's size to a callback, which may throw to
    /// refuse the write.
    typealias Job = ((TreeProgress) throws -> Void) throws -> Void

    private let trees: UnpackedTrees
    private let blobs: BlobStore
    private let folder: WorkFolder
    private let options: UnpackOptions
    /// Whether this node can mount one layer over another.
    private let canStack: Bool
    private let run: (Job) throws -> Void

    /// Thrown when an overlay won't do: a path is too long to rename, or an input must be omitted.
    private struct NeedsCopy: Error {}

    init(
        _ trees: UnpackedTrees, _ blobs: BlobStore, for folder: WorkFolder, options: UnpackOptions,
        canStack: Bool, run: @escaping (Job) throws -> Void
    ) {
        (self.trees, self.blobs, self.folder) = (trees, blobs, folder)
        (self.options, self.canStack, self.run) = (options, canStack, run)
    }

    /// The layers below `/work`, the top one first, and what to tell the user about them.
    ///
    /// - Returns: `nil` when the files must be copied instead.
    func work(_ files: TaskFiles) throws -> (layers: [String], notice: String?)? {
        guard canStack, files.inputs != nil || !files.imports.isEmpty else { return nil }
        do {
            let inputs = try files.inputs.map { try layers(of: $0.digest, isWritable: true) } ?? []
            guard !files.imports.isEmpty else { return (inputs, nil) }
            let parents = try merged(files.imports, above: files.inputs?.digest)
            var notices = [Files.text("\(parents)/notice") ?? ""]
            if let own = files.inputs {
                notices.append(try hidden(own.digest, inputs, by: parents))
            }
            return (["\(parents)/root"] + inputs, ImportUnpacker.notice(notices, about: files))
        } catch is NeedsCopy {
            return nil
        }
    }

    /// The layers of an installed folder or a data set.
    func software(_ tree: BlobDigest, isDataSet: Bool = false) throws -> [String] {
        try layers(of: tree, isWritable: false, isDataSet: isDataSet)
    }

    /// Finds or unpacks a tree's layers, as a delta if a similar tree is already unpacked.
    private func layers(of tree: BlobDigest, isWritable: Bool, isDataSet: Bool = false) throws
        -> [String]
    {
        try layers(named: "\(isWritable ? "inputs" : "software") \(tree)") { draft, record in
            let reader = try blobs.reader(of: tree)
            let manifest = try TreeManifest(root: tree, from: reader)
            var options = options
            record.isDataSet = isDataSet ? true : nil
            if canStack {
                let sample = try TreeSample(of: manifest, from: reader)
                if isWritable, sample.hasLongPath { throw NeedsCopy() }
                record.sample = sample.weights
                for base in try trees.bases(for: record, user: folder) where record.base == nil {
                    guard let old = SavedManifest(in: base.folder, pageCache: reader.pageCache),
                        let delta = try? TreeDelta(from: old, to: manifest, in: reader),
                        delta.isWorthwhile
                    else { continue }
                    (record.base, options.delta) = (base.key, delta)
                }
            }
            try run { admit in
                try admit(options.delta?.size ?? TreeProgress(manifest.tree))
                try TreeUnpacker.unpack(
                    tree, from: ReadAhead(reader), into: "\(draft)/root", options: options)
                if canStack, options.delta.map({ UnpackedTrees.canBeBase($0.size) }) ?? true {
                    try SavedManifest.save(manifest, from: reader, in: draft)
                }
            }
        }.map { "\($0)/root" }
    }

    /// Unpacks all parents' outputs as one layer, separate from the task's own inputs.
    private func merged(_ imports: [ImportedFiles], above own: BlobDigest?) throws -> String {
        // The layer depends on the task's own inputs only if a parent has output marks, or appends may add up.
        let isMixed = imports.contains { !$0.marks.isEmpty } || imports.flatMap(\.parts).count > 1
        let inputs = isMixed ? own : nil
        var name = ByteWriter()
        name.string(inputs?.hex ?? "")
        name.list(imports) { writer, imported in
            imported.parent.encode(into: &writer)
            writer.list([imported.path, imported.overwritten ?? ""]) { $0.string($1) }
            writer.list(imported.checkpoint.map { $0.folders + [$0.tree.hex] } ?? []) {
                $0.string($1)
            }
            writer.list(imported.marks) { $1.encode(into: &$0) }
            writer.bool(imported.ancestors != nil)
            writer.bool(imported.refusesClashes)
            writer.bool(imported.deletions != nil)
            writer.bool(imported.deletions?.isSubmitter == true)
            writer.varint(UInt64(imported.omittedMemberCount))
            writer.list(imported.parts) { writer, part in
                writer.signed(part.firstIndex.map(Int64.init) ?? -1)
                writer.list([part.tree] + part.replacedBy) { $1.encode(into: &$0) }
                writer.string(part.marks?.hex ?? "")
            }
        }
        return try layers(named: "imports \(BlobDigest(hashing: name.bytes))") { draft, _ in
            for tree in imports.flatMap(\.trees) {
                let reader = try blobs.reader(of: tree)
                let manifest = try TreeManifest(root: tree, from: reader)
                if try TreeSample(of: manifest, from: reader).hasLongPath {
                    throw NeedsCopy()
                }
            }
            var merged = ImportUnpacker(into: "\(draft)/root", options: options, blobs: blobs)
            try run { admit in
                guard try merged.add(imports, above: inputs, admit: admit) else {
                    throw NeedsCopy()
                }
            }
            try Files.write(Array(try merged.finish().utf8), to: "\(draft)/notice")
        }[0]
    }

    /// A notice that lists the inputs hidden by parent tasks' files; cached in `UnpackedTrees`.
    private func hidden(_ tree: BlobDigest, _ inputs: [String], by parents: String) throws -> String
    {
        let kept = try layers(named: "hidden \(tree) \(parents)") { draft, _ in
            let reader = try blobs.reader(of: tree)
            try TreeManifest(root: tree, from: reader).forEachEntry(from: reader) {
                // Copy the inputs: an overlay would show an uploaded journal beside a parent task's
                // version of the database.
                if let database = $0.path.database,
                    database.exists(in: "\(parents)/root"),
                    !$0.path.exists(in: "\(parents)/root")
                {
                    throw NeedsCopy()
                }
            }
            let hidden = try Overlay(layers: inputs).read {
                try PathTally(of: $0, hiddenBy: "\(parents)/root")
            }
            try Files.write(
                Array((ImportUnpacker.clause(displaced: hidden) ?? "").utf8), to: "\(draft)/notice")
        }
        return Files.text("\(kept[0])/notice") ?? ""
    }

    private func layers(
        named name: String, unpack: (String, inout UnpackedTrees.Record) throws -> Void
    ) throws -> [String] {
        let owner = options.owner ?? FileOwner(user: 0, group: 0)
        var record = UnpackedTrees.Record(owner: "\(owner.user):\(owner.group)")
        let key = BlobDigest(hashing: Array("\(record.owner) \(name)".utf8)).hex
        return try trees.layers(of: key, for: folder) {
            if options.isCanceled() { throw FileTreeError.canceled }
        } unpack: { draft in
            try WorkFolder(directory: draft).create(for: owner)
            try unpack(draft, &record)
            var walk = TreeWalk(Array(draft.utf8), opensDirectories: false)
            while let step = walk.next() { record.sizeBytes += UInt64(step.status.st_blocks) * 512 }
            return record
        }
    }
}
