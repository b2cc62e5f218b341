/// The files of a task: what it finds in `/work`, and what is kept of that folder when it ends.
package struct TaskFiles: Hashable, Sendable {
    /// What `/work` holds at the start; `nil` for an empty folder.
    package var inputs: FileTree?
    /// Glob patterns, relative to `/work`, of the files to keep; empty for all new and changed ones.
    package var downloads: [String]
    /// The name in `/work` of the command's local program, which was uploaded as a fallback.
    ///
    /// It runs only if the container lacks the command. Otherwise the task runs without files.
    package var fallbackProgram: String?
    /// Parents' outputs, unpacked with the inputs; a later import wins a name conflict.
    ///
    /// The node that runs the task derives them from its dependencies. They are never encoded.
    package var imports: [ImportedFiles] = []

    /// Where the files are in the container.
    package static let directory = "/work"
    /// The folder in `/work` that is mounted as the task's home, so files there can be outputs.
    package static let homeFolder = ".magpie-home"
    /// The most download patterns of one task.
    package static let downloadsMax = 1_024
    /// The longest pattern or program name.
    package static let pathSizeBytesMax = 4_096

    /// Describes a task's files.
    package init(inputs: FileTree?, downloads: [String] = [], fallbackProgram: String? = nil) {
        self.inputs = inputs
        self.downloads = downloads
        self.fallbackProgram = fallbackProgram
    }
}

/// The files deleted by a parent task that ran with `--delete`.
///
/// A dependent task's uploaded copies are omitted too, unless edited after the parent's submission.
package struct ImportedDeletions: Hashable, Sendable {
    /// The `AttemptOutputs.marks` of all the parent's chunks or ranks, even those without files.
    package var marks: Set<BlobDigest> = []
    /// The parent's `TaskFiles.downloads`; if not empty, only matching deletions apply.
    package let patterns: [String]
    /// Whether the parent submitted this task; its deletions then apply to uploads of any age.
    package var isSubmitter = false

    /// Creates deletions limited to `patterns`, with no output marks yet.
    package init(patterns: [String]) { self.patterns = patterns }
}

/// The files that a task imports from the outputs of one parent task.
package struct ImportedFiles: Hashable, Sendable {
    /// The parent.
    package var parent: TaskID
    /// The parent's outputs; for an array, one part per chunk that left files, in chunk order.
    ///
    /// For a retried array, the earlier arrays' chunks come first.
    package var parts: [OutputPart]
    /// The file or folder to import, at the same path; empty for everything.
    package var path: String
    /// If the parent is an array's retry, how many incomplete array members it left out.
    package var omittedMemberCount = 0
    /// The first notice of overwritten files (`AttemptOutputs.overwritten`) in the parent's chunks.
    package var overwritten: String?
    /// The parent's newest checkpoint, which overrides the same folders in `parts`.
    package var checkpoint: ImportedCheckpoint?
    /// The parent's deleted files, if it has `--delete` or both tasks are Slurm jobs.
    package var deletions: ImportedDeletions?
    /// In a project, the tasks whose files the parent started from; the parent's versions win.
    package var ancestors: [TaskID]?

    /// Describes an import.
    package init(parent: TaskID, parts: [OutputPart], path: String) {
        self.parent = parent
        self.parts = parts
        self.path = path
    }

    /// The distinct trees that list the parent's deleted and unchanged inputs.
    package var marks: [BlobDigest] {
        Set(parts.compactMap(\.marks)).union(deletions?.marks ?? []).sorted()
    }

    /// The trees of all parts, of their marks, and of the checkpoint.
    package var trees: [BlobDigest] {
        parts.map(\.tree) + marks
            + (checkpoint.map { [$0.tree] } ?? [])
    }
}

extension TaskFiles: WireCodable {
    /// Writes all properties.
    package func encode(into writer: inout ByteWriter) {
        writer.bool(inputs != nil)
        inputs?.encode(into: &writer)
        writer.list(downloads) { $0.string($1) }
        writer.bool(fallbackProgram != nil)
        if let fallbackProgram { writer.string(fallbackProgram) }
    }

    /// Reads all properties, within their bounds.
    package init(from reader: inout ByteReader) throws(CodecError) {
        inputs = try reader.bool() ? try FileTree(from: &reader) : nil
        downloads = try reader.list(max: TaskFiles.downloadsMax) { (reader) throws(CodecError) in
            try reader.string(max: TaskFiles.pathSizeBytesMax)
        }
        fallbackProgram =
            try reader.bool() ? try reader.string(max: TaskFiles.pathSizeBytesMax) : nil
    }
}
