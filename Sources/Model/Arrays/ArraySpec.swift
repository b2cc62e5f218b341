/// The settings of an array: a task whose command runs once for each index.
///
/// Consecutive array members form a chunk, which runs in one container. Chunks are numbered from 0.
package struct ArraySpec: Hashable, Sendable {
    /// The indices of the array members; never empty.
    package var indices: MemberIndices
    /// Each array member's input text, in the `ArrayEntries` layout; `nil` if there are none.
    package var entries: FileTree?
    /// The number of array members per chunk; the last chunk may have fewer.
    package var chunkSize = 1
    /// How many chunks may run at once.
    package var parallelMax = usualParallelMax
    /// The array stops when this many array members have failed or were lost.
    package var failuresMax = 1_000

    /// The default of `parallelMax`.
    package static let usualParallelMax = 4_096
    /// The sizes that a chunk may have.
    package static let chunkSizes = 1...1_024
    /// The valid values of `parallelMax`, capped because stopping an array must close each running
    /// chunk.
    package static let parallelLimits = 1...16_384
    /// The allowed range of `failuresMax`, bounded since each failed chunk keeps its record.
    package static let failureLimits = 1...10_000
    /// The most chunks of one array; every node keeps a short result for each.
    package static let chunkCountMax = 2_000_000

    /// Describes an array with the default limits.
    package init(indices: MemberIndices, entries: FileTree? = nil) {
        self.indices = indices
        self.entries = entries
    }

    /// How many chunks there are.
    package var chunkCount: Int { (indices.count + chunkSize - 1) / chunkSize }

    /// Whether every property is within its bounds.
    package var isWithinBounds: Bool {
        !indices.isEmpty && indices.isWithinBounds && Self.chunkSizes.contains(chunkSize)
            && Self.parallelLimits.contains(parallelMax) && Self.failureLimits.contains(failuresMax)
            && chunkCount <= Self.chunkCountMax
    }

    /// The indices of the array members in a range of chunks.
    package func indices(ofChunks chunks: ClosedRange<Int>) -> MemberIndices {
        indices.part(chunks.lowerBound * chunkSize..<(chunks.upperBound + 1) * chunkSize)
    }
}

/// The layout of the tree that stores an array's entries, split so that a node can read just the
/// entries of one chunk.
///
/// Array member 1 gets the first entry. Each file holds `pageSize` entries, each ending in a NUL
/// byte.
package enum ArrayEntries {
    /// How many entries a file holds; the last file may hold fewer.
    package static let pageSize = 1_024
    /// The longest input text of an array member; Linux limits an argument or variable to 128 KiB.
    package static let sizeBytesMax = 64 << 10
    /// The placeholder in a command that is replaced by the array member's input text.
    package static let placeholder = "{}"

    /// The file and position of the entry of array member `index`; `nil` for index 0.
    package static func location(of index: UInt32) -> (file: String, position: Int)? {
        guard index > 0 else { return nil }
        let (page, position) = Int(index - 1).quotientAndRemainder(dividingBy: pageSize)
        return (file(ofPage: page), position)
    }

    /// The name of the file that stores page `page` (counted from 0) of an array's entries.
    ///
    /// It has seven digits, so that names sort in page order.
    package static func file(ofPage page: Int) -> String {
        String(String(10_000_000 + page).dropFirst())
    }
}

extension ArraySpec: WireCodable {
    package func encode(into writer: inout ByteWriter) {
        indices.encode(into: &writer)
        writer.bool(entries != nil)
        entries?.encode(into: &writer)
        for number in [chunkSize, parallelMax, failuresMax] {
            writer.varint(UInt64(clamping: number))
        }
    }

    /// Reads all properties, within their bounds.
    package init(from reader: inout ByteReader) throws(CodecError) {
        indices = try MemberIndices(from: &reader)
        entries = try reader.bool() ? try FileTree(from: &reader) : nil
        chunkSize = Int(try reader.varint32())
        parallelMax = Int(try reader.varint32())
        failuresMax = Int(try reader.varint32())
        guard isWithinBounds else { throw .outOfBounds }
    }
}
