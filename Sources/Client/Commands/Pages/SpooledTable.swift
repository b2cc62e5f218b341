import Console
import ControlAPI

/// A `Table` of any length in constant memory; it prints only once all column widths are known.
struct SpooledTable {
    private let spool = Spool()
    private var widths: [Int]

    /// The byte between cells in the spool: a tab, which escaped text never contains.
    private static let separator = UInt8(ascii: "\t")

    init(header: [String]) throws(InvalidInput) {
        widths = header.map { _ in 0 }
        try add(header)
    }

    /// Adds a row with as many cells as the header.
    mutating func add(_ row: [String]) throws(InvalidInput) {
        let cells = row.map(TerminalText.escaped)
        for (column, cell) in cells.enumerated() {
            widths[column] = max(widths[column], cell.count)
        }
        try spool.append(cells.joined(separator: "\t").utf8)
    }

    func forEachLine(_ body: (String) throws -> Void) throws {
        for position in 0..<spool.count {
            let cells = try spool.record(at: position)
                .split(separator: Self.separator, omittingEmptySubsequences: false)
            try body(Table.line(of: cells.map { String(decoding: $0, as: UTF8.self) }, widths))
        }
    }
}
