/// A task's files: the inputs placed in `/work`, and which outputs are stored when the task ends.
package struct TaskFiles: Hashable, Sendable {
    /// What `/work` holds at the start; `nil` for an empty folder.
    package var inputs: FileTree?
    /// Glob patterns, relative to `/work`, of the files to keep; empty for all new and changed ones.
    package var downloads: [String]
    /// The name in `/work` of an uploaded copy of the command's program, used if the container
    /// lacks the program.
    ///
    /// Otherwise the container's own program runs, and the task is treated as having no files.
    package var fallbackProgram: String?
    /// Parents' outputs, unpacked with the inputs; a later import wins a name conflict.
    ///
    /// The node that runs the task derives them from its dependencies. They are never encoded.
    package var imports: [ImportedFiles] = []
    /// What a requeued Slurm job, or the previous member or run of a sequence, had changed in `/work`;
    /// never encoded either.
    package var carried: CarriedFiles?

    /// Where the files are in the container.
    package static let directory = "/work"
    /// The folder in `/work` that is mounted as the task's home, so files there can be outputs.
    package static let homeFolder = ".magpie-home"
    /// The folder among the outputs that stands for `/`, with what was written outside `/work` and the home.
    package static let outsideFolder = ".magpie-root"
    /// The path, in `outsideFolder`, of what was written into installed folders and data sets.
    package static let heldFolder = "/.held"
    /// The most download patterns of one task.
    package static let downloadsMax = 1_024
    /// The longest pattern or program name.
    package static let pathSizeBytesMax = 4_096

    package init(inputs: FileTree?, downloads: [String] = [], fallbackProgram: String? = nil) {
        self.inputs = inputs
        self.downloads = downloads
        self.fallbackProgram = fallbackProgram
    }
}

/// The changes of an earlier attempt, member or run to `/work`, which are made again before the next starts.
package struct CarriedFiles: Hashable, Sendable {
    /// The new and changed files.
    package let files: FileTree?
    /// The output marks, which list the deleted inputs.
    package let marks: FileTree?
    /// Whether they are the previous member's or run's; the first of a sequence carries no tree.
    package let isOfSequence: Bool

    package init(_ outputs: AttemptOutputs, isOfSequence: Bool = false) {
        (files, marks) = (outputs.files, outputs.marks)
        self.isOfSequence = isOfSequence
    }

    /// Both trees.
    package var trees: [FileTree] { [files, marks].compactMap { $0 } }
}

/// The files deleted by a parent task that ran with `--delete`.
///
/// They are also left out of a dependent task's uploaded inputs, unless the user edited them after
/// the parent was submitted.
package struct ImportedDeletions: Hashable, Sendable {
    /// The `AttemptOutputs.marks` of all the parent's chunks or ranks, even those without files.
    package var marks: Set<BlobDigest> = []
    /// The parent's `--download` patterns; if there are any, only matching deletions are imported.
    package let patterns: [String]
    /// Whether the parent is the head job that submitted this task.
    ///
    /// If so, files that the parent deleted are removed from this task's upload even if they were
    /// modified after the parent was submitted.
    package var isSubmitter = false

    /// Makes an empty set of a parent's deleted files, limited to paths that match `patterns`.
    package init(patterns: [String]) { self.patterns = patterns }
}

/// The files that a task imports from the outputs of one parent task.
package struct ImportedFiles: Hashable, Sendable {
    /// The parent task whose outputs are imported.
    package var parent: TaskID
    /// The parent's outputs; for an array, one part per chunk that left files, in chunk order.
    ///
    /// For a retried array, the earlier arrays' chunks come first.
    package var parts: [OutputPart]
    /// The file or folder to import from the parent's outputs, keeping its path; empty for all.
    package var path: String
    /// If the parent retries an array, how many unsuccessful array members it did not rerun.
    package var omittedMemberCount = 0
    /// The first notice of overwritten files (`AttemptOutputs.overwritten`) in the parent's chunks.
    package var overwritten: String?
    /// The parent's newest checkpoint, which overrides the same folders in `parts`.
    package var checkpoint: ImportedCheckpoint?
    /// The files that the parent deleted; set if the parent ran with `--delete`, or if parent and
    /// dependent are both Slurm jobs.
    package var deletions: ImportedDeletions?
    /// The earlier tasks whose outputs the parent imported; set only for tasks in a project.
    ///
    /// If the parent and an earlier task both have a file, the parent's version wins.
    package var ancestors: [TaskID]?
    /// Whether the parts are those of ranks, whose equal appends count once.
    package var hasRanks = false
    /// Whether the task fails if it would get only one of several results for a path.
    package var refusesClashes = false

    package init(parent: TaskID, parts: [OutputPart], path: String) {
        self.parent = parent
        self.parts = parts
        self.path = path
    }

    /// The distinct trees that list the parent's deleted and unchanged inputs.
    package var marks: [BlobDigest] {
        Set(parts.compactMap(\.marks)).union(deletions?.marks ?? []).sorted()
    }

    /// The trees to import: the parent's output parts, their output marks, and its checkpoint.
    package var trees: [BlobDigest] {
        parts.map(\.tree) + marks
            + (checkpoint.map { [$0.tree] } ?? [])
    }
}

extension TaskFiles: WireCodable {
    package func encode(into writer: inout ByteWriter) {
        writer.bool(inputs != nil)
        inputs?.encode(into: &writer)
        writer.list(downloads) { $0.string($1) }
        writer.bool(fallbackProgram != nil)
        if let fallbackProgram { writer.string(fallbackProgram) }
    }

    /// Decodes all properties, enforcing their size limits.
    package init(from reader: inout ByteReader) throws(CodecError) {
        inputs = try reader.bool() ? try FileTree(from: &reader) : nil
        downloads = try reader.list(max: TaskFiles.downloadsMax) { (reader) throws(CodecError) in
            try reader.string(max: TaskFiles.pathSizeBytesMax)
        }
        fallbackProgram =
            try reader.bool() ? try reader.string(max: TaskFiles.pathSizeBytesMax) : nil
    }
}
