import CRDT
import Model

/// The database rows that store the table's causal context and collected dots, one row per interval
/// of dots to keep writes small.
///
/// A row includes a dot only if its change is already on disk or part of the same write, so it
/// never lists the dots of a failed write.
enum TableRow {
    /// The tag of the first version's rows, which hold all dots of one boot ID; still read.
    private static let legacyContext: UInt8 = 1
    private static let legacyCollected: UInt8 = 2
    private static let context: UInt8 = 3
    private static let collected: UInt8 = 4

    /// Appends a disk write per interval of `added`, merged with adjacent intervals of `known`.
    static func append(
        _ added: DotSet, of set: TableSet, within known: DotSet, to writes: inout [DurableWrite]
    ) {
        for origin in added.origins {
            for interval in added.intervals(of: origin) {
                let whole = known.interval(joining: interval, of: origin)
                let key = key(of: set, origin: origin, lower: whole.lowerBound)
                if whole.lowerBound < whole.upperBound {
                    // Delete the rows of subintervals, which concurrent writes may have left.
                    let last = self.key(of: set, origin: origin, lower: whole.upperBound)
                    writes.append(.deleteRange(.context, from: key + [0], to: last + [0]))
                }
                var value = ByteWriter()
                value.varint(whole.upperBound)
                writes.append(.put(.context, key: key, value: value.bytes))
            }
        }
    }

    private static func key(of set: TableSet, origin: UInt64, lower: UInt64) -> [UInt8] {
        var key = ByteWriter()
        key.byte(set == .context ? context : collected)
        key.fixed64(origin)
        key.fixed64(lower)
        return key.bytes
    }

    /// Reads a row in the current or the legacy format.
    static func read(_ row: DurableImage.Row) throws(CodecError) -> (set: TableSet, dots: DotSet) {
        var key = ByteReader(row.key)
        var value = ByteReader(row.value)
        let kind = try key.byte()
        let origin = try key.fixed64()
        var dots = DotSet()
        switch kind {
        case context, collected:
            let lower = try key.fixed64()
            let upper = try value.varint()
            guard lower <= upper else { throw .malformed }
            dots.insert(lower...upper, of: origin)
        case legacyContext, legacyCollected:
            let count = try value.varint(max: 1)
            for _ in 0..<count {
                guard try value.fixed64() == origin else { throw .malformed }
                let intervals = try value.list(max: .max) { (reader) throws(CodecError) in
                    try reader.interval()
                }
                for interval in intervals { dots.insert(interval, of: origin) }
            }
        default: throw .malformed
        }
        try key.end()
        try value.end()
        return (kind == context || kind == legacyContext ? .context : .collected, dots)
    }
}
