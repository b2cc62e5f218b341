import Model

extension ZoneRules {
    /// The largest file of a time zone, in bytes; real ones have at most 4 KiB.
    package static let fileSizeBytesMax = 64 << 10

    /// Reads a file of the tz database, of version 2 or later.
    ///
    /// The yearly rule that ends the file is applied until the year 2200.
    ///
    /// Source: RFC 8536, section 3.
    package init(tzif bytes: [UInt8]) throws(CronError) {
        guard bytes.count <= ZoneRules.fileSizeBytesMax else { throw .notZoneFile }
        var file = ZoneFile(rest: bytes[...])
        _ = try file.block(timeSize: 4)
        let block = try file.block(timeSize: 8)
        var transitions = try block.transitions()
        guard file.rest.count >= 2, file.rest.first == 10, file.rest.last == 10 else {
            throw .notZoneFile
        }
        let footer = file.rest.dropFirst().dropLast()
        if !footer.isEmpty {
            let last = transitions.last?.at ?? WallTime(milliseconds: .min)
            transitions += try YearlyRule(footer).transitions.filter { $0.at > last }
        }
        self.init(offsetSeconds: block.offsetsSeconds[0], transitions: transitions)
    }
}

extension CronError {
    static let notZoneFile = CronError("it is not a valid time zone file (TZif version 2 or later)")
}

/// The unread part of a TZif file.
private struct ZoneFile {
    struct Block {
        let times: [Int]
        let types: ArraySlice<UInt8>
        /// The UTC offset of each local time type; never empty.
        let offsetsSeconds: [Int]

        func transitions() throws(CronError) -> [ZoneRules.Transition] {
            guard types.allSatisfy({ $0 < offsetsSeconds.count }) else { throw .notZoneFile }
            return zip(times, types).map { seconds, type in
                // Clamp to avoid overflow: some files start at the Big Bang.
                let milliseconds = Int64(seconds.clamped(to: -(1 << 50)...(1 << 50))) * 1_000
                return ZoneRules.Transition(
                    at: WallTime(milliseconds: milliseconds),
                    offsetSeconds: offsetsSeconds[Int(type)])
            }
        }
    }

    var rest: ArraySlice<UInt8>

    /// Reads a header and its data.
    mutating func block(timeSize: Int) throws(CronError) -> Block {
        guard try take(20).starts(with: "TZif".utf8) else { throw .notZoneFile }
        let counts = try numbers(6, size: 4)
        let (flags, leaps, times, types) = (counts[0] + counts[1], counts[2], counts[3], counts[4])
        guard counts.allSatisfy({ $0 >= 0 }), types > 0 else { throw .notZoneFile }
        guard leaps == 0 else { throw CronError("it counts leap seconds, unlike system clocks") }
        let block = Block(
            times: try numbers(times, size: timeSize), types: try take(times),
            // Drop the two unused bytes after each type's UTC offset.
            offsetsSeconds: try numbers(types, size: 6).map { $0 >> 16 })
        _ = try take(counts[5] + flags)
        return block
    }

    /// Reads signed big-endian numbers.
    private mutating func numbers(_ count: Int, size: Int) throws(CronError) -> [Int] {
        let bytes = try take(count * size)
        return stride(from: bytes.startIndex, to: bytes.endIndex, by: size).map { start in
            bytes[start..<start + size].reduce(bytes[start] < 128 ? 0 : -1) { $0 << 8 | Int($1) }
        }
    }

    private mutating func take(_ count: Int) throws(CronError) -> ArraySlice<UInt8> {
        guard count <= rest.count else { throw .notZoneFile }
        defer { rest = rest.dropFirst(count) }
        return rest.prefix(count)
    }
}
