import FileTrees

/// Why the blob store could not do something; images and file trees fail in the same ways.
package typealias BlobError = ImageError

extension BlobError {
    /// Runs code that reads a tree's manifest, mapping format errors to `.malformed`.
    static func readingManifest<Value>(_ body: () throws -> Value) throws(BlobError) -> Value {
        do {
            return try body()
        } catch let error as BlobError {
            throw error
        } catch let error as FileTreeError {
            switch error.code {
            case .limit: throw BlobError(.tooLarge, error.description)
            case .system: throw BlobError(.failed, error.description)
            default: throw BlobError(.malformed, error.description)
            }
        } catch {
            throw BlobError(.failed, "could not read a manifest: \(error)")
        }
    }

    /// Whether stored data is missing or wrong, as opposed to unreadable for the moment.
    package var isDamage: Bool { [.notFound, .corrupt, .malformed].contains(code) }
}
