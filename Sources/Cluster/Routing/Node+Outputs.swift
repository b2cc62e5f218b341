package import Model

/// What the API can read about the outputs of arrays.
extension Node {
    /// The results of an array's closed chunks, as far as this node has them.
    package func chunkResults(of array: TaskID) -> ChunkResults { ChunkResults(of: array, table) }
}
