/// One of the trees that together are the outputs of a task or an array.
package struct OutputPart: Hashable, Sendable {
    /// The root digest of this part's file tree.
    package var tree: BlobDigest
    /// The output marks: a tree that lists the inputs that were deleted or left unchanged.
    package var marks: BlobDigest?
    /// The lowest array index in the chunk that wrote the tree; `nil` outside an array.
    package var firstIndex: UInt32?
    /// The output trees of the chunks that retried this chunk's failed array members.
    ///
    /// Their files override this tree's, which a failed array member may have left half-written.
    package var replacedBy: [BlobDigest]

    /// Describes one file tree of a task's or array's outputs.
    package init(
        tree: BlobDigest, marks: BlobDigest? = nil, firstIndex: UInt32? = nil,
        replacedBy: [BlobDigest] = []
    ) {
        (self.tree, self.marks) = (tree, marks)
        self.firstIndex = firstIndex
        self.replacedBy = replacedBy
    }
}

/// The output files of an ended chunk.
package struct ChunkFiles: Sendable {
    private let tree: BlobDigest
    private let marks: BlobDigest?
    private let indices: MemberIndices
    private let failed: MemberIndices

    /// Describes a chunk's output files; `failed` lists the array members that did not complete.
    package init(
        tree: BlobDigest, marks: BlobDigest? = nil, indices: MemberIndices, failed: MemberIndices
    ) {
        (self.tree, self.marks) = (tree, marks)
        self.indices = indices
        self.failed = failed
    }

    /// Builds one output part for each chunk.
    ///
    /// If an array was retried, `chunks` must list the original array's chunks first.
    package static func parts(of chunks: [ChunkFiles]) -> [OutputPart] {
        var parts: [OutputPart] = []
        // For each failed array member, the positions in `parts` of the chunks in which it failed.
        var failures: [UInt32: [Int]] = [:]
        for chunk in chunks {
            if !failures.isEmpty {
                for part in Set(chunk.indices.flatMap { failures[$0] ?? [] }) {
                    parts[part].replacedBy.append(chunk.tree)
                }
            }
            for index in chunk.failed { failures[index, default: []].append(parts.count) }
            parts.append(
                OutputPart(tree: chunk.tree, marks: chunk.marks, firstIndex: chunk.indices.first))
        }
        return parts
    }
}
