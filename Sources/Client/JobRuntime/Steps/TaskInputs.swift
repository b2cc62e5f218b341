import Console
import Glibc
import OperatingSystem

/// Gives each task on a node a full copy of the step's input, as fast as that task reads.
///
/// Unread input is spooled to a file, so that a task that never reads does not block the others.
struct TaskInputs {
    private var readers: [(pipe: Descriptor, offset: Int)] = []
    private var spool: Descriptor?
    /// The byte range of the input that is in the spool file.
    private var held = 0..<0
    private var hasEnded = false
    private var reportedCount = 0

    /// The tasks' input pipes that still have input to be written to them.
    var waiting: [Descriptor] { readers.filter { $0.offset < held.upperBound }.map(\.pipe) }

    /// Adds a task, and returns its standard input.
    mutating func add() throws -> Descriptor {
        let (reader, writer) = try Descriptor.makePipe()
        writer.setNonBlocking()
        readers.append((writer, 0))
        return reader
    }

    /// Spools the next part of the input; an empty part is EOF.
    mutating func take(_ part: [UInt8]) throws {
        hasEnded = part.isEmpty
        guard !hasEnded, !readers.isEmpty else { return }
        let action = "keep the step's input in /tmp"
        var name = Array("/tmp/.slurm-input.XXXXXX".utf8CString)
        let file = try spool ?? Descriptor(mkstemp(&name), to: action)
        if spool == nil { unlink(name) }
        spool = file
        if waiting.isEmpty { held = held.upperBound..<held.upperBound }
        lseek(file.number, held.count, SEEK_SET)
        guard file.write(part) else { throw ClientFailure(errno: errno, to: action) }
        held = held.lowerBound..<held.upperBound + part.count
    }

    /// Writes pending input to the `ready` pipes, and returns the input's size so far once any task
    /// has received all of it.
    mutating func write(_ ready: Set<Int32>) -> Int? {
        readers = readers.compactMap { pipe, offset in
            var offset = offset
            let size = min(held.upperBound - offset, Descriptor.partSizeBytes)
            if ready.contains(pipe.number),
                let part = spool?.read(atMost: size, at: offset - held.lowerBound)
            {
                let count = Glibc.write(pipe.number, part, part.count)
                guard count >= 0 || errno == EAGAIN else { return nil }
                offset += max(count, 0)
            }
            return hasEnded && offset == held.upperBound ? nil : (pipe, offset)
        }
        guard reportedCount < held.upperBound, waiting.count < readers.count else { return nil }
        reportedCount = held.upperBound
        return reportedCount
    }
}
