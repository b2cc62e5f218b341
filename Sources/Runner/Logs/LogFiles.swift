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
    /// The first offset with data at or after `offset`, skipping a file hole.
    func dataOffset(from offset: UInt64) -> UInt64
}

extension LogFile {
    /// Where the first whole record after a hole begins; the offset itself if it is in no hole.
    func firstRecord(from offset: UInt64) -> UInt64 {
        guard read(offset: offset, limit: 1) == [0] else { return offset }
        var place = offset
        // Partial disk blocks at a hole's edges count as data but hold zeros; skip them too.
        while true {
            place = dataOffset(from: place)
            guard let block = read(offset: place, limit: LogReader.blockSizeBytes), !block.isEmpty
            else { return place }
            if let end = block.firstIndex(of: UInt8(ascii: "\n")) { return place + UInt64(end + 1) }
            place += UInt64(block.count)
        }
    }
}

/// A log's folder on disk, as the monitor writes it.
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
