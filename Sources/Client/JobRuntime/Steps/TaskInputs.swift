import Console
import Glibc
import OperatingSystem

/// Gives each of a node's tasks all of the step's input, at its own pace.
///
/// What a task has not read yet waits in a file, since it may never read, and must not hold the others up.
struct TaskInputs {
    private var readers: [(pipe: Descriptor, offset: Int)] = []
    private var spool: Descriptor?
    /// The part of the input that the file holds.
    private var held = 0..<0
    private var hasEnded = false
    private var reportedCount = 0

    /// The pipes for which there is something to write.
    var waiting: [Descriptor] { readers.filter { $0.offset < held.upperBound }.map(\.pipe) }

    /// What another task is to have as its standard input.
    mutating func add() throws -> Descriptor {
        let (reader, writer) = try Descriptor.makePipe()
        writer.setNonBlocking()
        readers.append((writer, 0))
        return reader
    }

    /// Takes the next part; an empty one is the end.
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

    /// Writes to the pipes that are `ready`; returns the size of the input when a task has newly got all of it.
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
