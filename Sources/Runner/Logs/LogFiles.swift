import CShims
import Glibc

/// The files of one log, by name: a folder on disk, or a stored tree.
protocol LogFiles {
    /// The names of all files.
    var names: [String] { get }
    /// The size of a file; `nil` when it is not there.
    func size(of name: String) -> UInt64?
    /// Opens a file; `nil` when it is not there.
    func open(_ name: String) -> (any LogFile)?
}

/// One open segment of a log.
protocol LogFile {
    /// Reads at most `limit` bytes; `nil` after an error.
    func read(offset: UInt64, limit: Int) -> [UInt8]?
    /// Where data begins at or after an offset, which is later only if the offset is in a hole.
    func dataOffset(from offset: UInt64) -> UInt64
}

/// A log as the monitor writes it.
struct LogFolder: LogFiles {
    let directory: String

    var names: [String] { Files.names(in: directory) }

    func size(of name: String) -> UInt64? { Files.size("\(directory)/\(name)") }

    func open(_ name: String) -> (any LogFile)? {
        let descriptor = Glibc.open("\(directory)/\(name)", O_RDONLY | O_CLOEXEC)
        return descriptor < 0 ? nil : File(descriptor)
    }

    private final class File: LogFile {
        private let descriptor: Int32

        init(_ descriptor: Int32) { self.descriptor = descriptor }

        deinit { close(descriptor) }

        func read(offset: UInt64, limit: Int) -> [UInt8]? {
            Files.read(from: descriptor, offset: offset, limit: limit)
        }

        func dataOffset(from offset: UInt64) -> UInt64 {
            max(offset, UInt64(clamping: magpie_data_offset(descriptor, Int64(clamping: offset))))
        }
    }
}
