import Console
import ControlAPI
import Glibc
import NIOCore
import OperatingSystem

/// The bytes of an image import: a file, or a directory streamed through tar.
struct ImportSource: AsyncSequence, AsyncIteratorProtocol, Sendable {
    let progress: ProgressBar
    private let path: String
    private let file: Descriptor
    private var tar: Child?

    /// How much is read at a time, in bytes.
    private static let chunkSizeBytes = 256 << 10

    /// Opens a file, or starts tar on a directory.
    ///
    /// - Throws: `InvalidInput` if the path is missing or unreadable.
    init(_ path: String) throws {
        guard let status = Files.target(path) else {
            throw InvalidInput("image import: no such file or directory: \(path)")
        }
        guard var file = Descriptor(path: path) else { throw Self.unreadable(path) }
        if status.isDirectory {
            let options = ["--directory", path, "--create", "--numeric-owner", "--xattrs", "."]
            var packer = Invocation(["/usr/bin/env", "tar"] + options)
            (file, packer.errors) = (try packer.pipe(\.output), .errors)
            tar = try packer.start()
        }
        (self.path, self.file) = (path, file)
        progress = ProgressBar("importing", totalBytes: status.isFile ? .init(status.st_size) : nil)
    }

    func makeAsyncIterator() -> ImportSource { self }

    func next() async throws -> ByteBuffer? { try await onThread { try read() } }

    private func read() throws -> ByteBuffer? {
        guard let bytes = file.read(count: Self.chunkSizeBytes) else { throw Self.unreadable(path) }
        progress.advance(by: UInt64(bytes.count))
        guard bytes.isEmpty else { return ByteBuffer(bytes: bytes) }
        guard let code = tar?.wait().code, code != 0 else { return nil }
        throw InvalidInput("image import: tar could not read all of \(path) (exit code \(code))")
    }

    private static func unreadable(_ path: String) -> InvalidInput {
        InvalidInput("image import: cannot read \(path): \(errorText())")
    }
}
