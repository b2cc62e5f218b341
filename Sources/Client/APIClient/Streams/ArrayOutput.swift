package import ControlAPI

/// Fetches the output of an array's chunks as they end, and has it printed.
///
/// Output that must wait for earlier chunks stays on the nodes; only chunk numbers are kept here.
package struct ArrayOutput {
    private let connection: Connection
    private let array: String
    private let keepsOrder: Bool
    /// Prints the output, and records whether any was missing.
    package private(set) var printer: MemberPrinter
    private var ended = RangeSet<Int>()
    /// The ended chunks that have something to print.
    private var unprinted = RangeSet<Int>()

    /// Prepares to print the array with this full ID: in index order with `keepsOrder`, or else as
    /// its chunks end.
    package init(
        of array: String, _ connection: Connection, keepsOrder: Bool, printer: MemberPrinter
    ) {
        (self.array, self.connection) = (array, connection)
        (self.keepsOrder, self.printer) = (keepsOrder, printer)
    }

    /// Records newly ended chunks, and prints all output that is now ready.
    package mutating func take(_ chunks: [ChunkView]) async throws {
        for chunk in chunks where !ended.contains(chunk.number) {
            ended.insert(number: chunk.number)
            if chunk.hasOutput || chunk.failedIndices != nil {
                unprinted.insert(number: chunk.number)
            }
        }
        let firstOpen = ended.contains(0) ? ended.ranges[0].upperBound : 0
        try await print(below: keepsOrder ? firstOpen : .max)
    }

    /// Prints the output that was held back behind chunks that never ran.
    package mutating func finish() async throws { try await print(below: .max) }

    /// Prints the output of all ended chunks in order, as `client logs` does.
    package mutating func printLog(selection: LogSelection, follows: Bool) async throws {
        var cursor: String?
        _ = try await NodeAbsence.outlasting(connection, task: array) { noteSign in
            printer.rewind()
            let path = selection.path(of: array, follows: follows, from: cursor)
            return try await connection.readFrames(path) { (frames: [LogFrame]) -> Bool? in
                noteSign()
                try printer.print(frames)
                cursor = frames.last { $0.cursor != nil }?.cursor ?? cursor
                return frames.contains { $0.end != nil || $0.isPast == true } ? true : nil
            }
        }
    }

    private mutating func print(below limit: Int) async throws {
        while let first = unprinted.ranges.first?.lowerBound, first < limit {
            _ = try await NodeAbsence.outlasting(connection, task: array) { noteSign in
                try await request(first..<limit, noteSign)
                return unprinted.contains(first) ? nil : true
            }
        }
    }

    private mutating func request(_ range: Range<Int>, _ noteSign: () -> Void) async throws {
        let wanted = unprinted.intersection(RangeSet(range))
        guard !wanted.isEmpty else { return }
        printer.rewind()
        let path = APIPaths.chunkLogs(array, chunks: ChunkFeed.text(of: wanted))
        _ = try await connection.readFrames(path) { (frames: [LogFrame]) -> Never? in
            noteSign()
            try printer.print(frames)
            if let last = frames.compactMap(\.chunkEnd).last {
                unprinted.remove(contentsOf: 0..<(last + 1))
            }
            return nil
        }
    }
}
