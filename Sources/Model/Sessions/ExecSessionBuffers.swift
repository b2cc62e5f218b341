/// Output of an exec session's program that the client has not acknowledged yet.
package struct ExecOutputBuffer: Sendable {
    /// The stream offset of the first buffered byte.
    package private(set) var begin: UInt64 = 0
    /// The stream offset just past the last buffered byte.
    package private(set) var end: UInt64 = 0
    private var runs: [ExecSessionOutput] = []

    /// The buffer's capacity; the program blocks when it is full.
    package static let sizeBytesMax = 256 << 10
    /// The maximum number of buffered pieces of output, at which the program blocks; each switch
    /// between stdout and stderr starts a new piece.
    package static let runsMax = 4_096

    package init() {}

    /// How many more bytes fit.
    package var room: Int {
        runs.count < ExecOutputBuffer.runsMax
            ? ExecOutputBuffer.sizeBytesMax - Int(end - begin) : 0
    }

    /// Appends the program's output, which must fit in `room`.
    package mutating func append(_ bytes: some Collection<UInt8>, of stream: LogStream) {
        let taken = bytes.prefix(room)
        guard !taken.isEmpty else { return }
        end += UInt64(taken.count)
        if runs.last?.stream == stream {
            runs[runs.count - 1].bytes += taken
        } else {
            runs.append(ExecSessionOutput(stream: stream, bytes: Array(taken)))
        }
    }

    /// Returns up to one reply's worth of output from offset `place`, and discards earlier bytes.
    ///
    /// - Returns: `nil` if the offset was already discarded, or is past the end.
    package mutating func read(
        from place: UInt64
    ) -> (runs: [ExecSessionOutput], next: UInt64)? {
        guard place >= begin, place <= end else { return nil }
        forget(upTo: place)
        var left = ExecSessionCommand.chunkSizeBytesMax
        var found: [ExecSessionOutput] = []
        for run in runs where left > 0 {
            let part = run.bytes.prefix(left)
            found.append(ExecSessionOutput(stream: run.stream, bytes: Array(part)))
            left -= part.count
        }
        return (found, place + UInt64(ExecSessionCommand.chunkSizeBytesMax - left))
    }

    private mutating func forget(upTo place: UInt64) {
        var surplus = Int(place - begin)
        begin = place
        var whole = 0
        while whole < runs.count, surplus >= runs[whole].bytes.count {
            surplus -= runs[whole].bytes.count
            whole += 1
        }
        runs.removeFirst(whole)
        if surplus > 0 { runs[0].bytes.removeFirst(surplus) }
    }
}

/// Input from an exec or attach session's client that the program has not read yet.
package struct ExecInputBuffer: Sendable {
    /// The stream offset up to which input was accepted.
    package private(set) var taken: UInt64 = 0
    /// Whether no more input will come.
    package private(set) var isEnded = false
    /// Whether input ended because the client went away, rather than by sending EOF.
    package private(set) var isAbandoned = false
    /// The accepted input that is still buffered.
    package private(set) var waiting: [UInt8] = []

    /// The buffer's capacity; the client blocks when it is full.
    package static let sizeBytesMax = 64 << 10

    /// Makes a buffer for the input from the offset `taken` on.
    package init(taken: UInt64 = 0) { self.taken = taken }

    /// Whether more input fits.
    package var hasRoom: Bool { waiting.count < ExecInputBuffer.sizeBytesMax }

    /// Accepts as much input at the offset `place` as fits, skipping bytes already received.
    ///
    /// - Returns: `false` if earlier input is missing, or input has already ended.
    package mutating func take(_ bytes: [UInt8], at place: UInt64, isEnd: Bool) -> Bool {
        let (behind, overflows) = place.addingReportingOverflow(UInt64(bytes.count))
        guard place <= taken, !overflows else { return false }
        guard behind > taken else {
            // These bytes are duplicates, but the end flag may be new.
            if isEnd, behind == taken { isEnded = true }
            return true
        }
        guard !isEnded else { return false }
        let rest = bytes[Int(taken - place)...]
        let part = rest.prefix(ExecInputBuffer.sizeBytesMax - waiting.count)
        waiting += part
        taken += UInt64(part.count)
        if isEnd, part.count == rest.count { isEnded = true }
        return true
    }

    /// Discards the first `count` bytes, which the program has received.
    package mutating func passed(_ count: Int) { waiting.removeFirst(min(count, waiting.count)) }

    /// Ends the input because the client is gone.
    package mutating func abandon() {
        if !isEnded { isAbandoned = true }
        isEnded = true
    }
}
