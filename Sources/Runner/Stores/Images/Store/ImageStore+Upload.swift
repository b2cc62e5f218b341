import Glibc

/// Receiving uploads to import as images.
extension ImageStore {
    /// Writes an upload to a temporary file, removed after `body` or at the next start.
    ///
    /// - Parameters:
    ///   - pieces: The bytes, in order.
    ///   - sizeBytesMax: The size limit.
    ///   - body: Receives the file's path.
    /// - Returns: The result of `body`.
    /// - Throws: `.tooLarge`, `.noSpace`; what `pieces` and `body` throw. Nothing is left behind.
    package func withUpload<Value>(
        of pieces: some AsyncSequence<[UInt8], any Error>, sizeBytesMax: UInt64,
        _ body: (String) async throws -> Value
    ) async throws -> Value {
        let path = "\(directory)/work/upload-\(UInt64.random(in: 0 ... .max))"
        defer { unlink(path) }
        let file = try await perform(on: light) { () throws(ImageError) in try Files.create(path) }
        var sizeBytes: UInt64 = 0
        for try await piece in pieces {
            sizeBytes += UInt64(piece.count)
            guard sizeBytes <= sizeBytesMax else {
                throw ImageError(
                    .tooLarge, "the upload exceeds the import limit of \(sizeBytesMax >> 30) GiB")
            }
            try await perform(on: light) { () throws(ImageError) in
                try file.write(piece, as: path)
            }
        }
        do {
            return try await body(path)
        } catch let error as ImageError {
            // The temporary path would mean nothing to the client.
            throw ImageError(
                error.code, error.description.replacing(path, with: "the upload"))
        }
    }
}
