import CShims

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

    func open(_ name: String) -> (any LogFile)? { Descriptor(path: "\(directory)/\(name)") }
}

extension Descriptor: LogFile {
    func dataOffset(from offset: UInt64) -> UInt64 {
        max(offset, UInt64(clamping: magpie_data_offset(number, Int64(clamping: offset))))
    }
}
