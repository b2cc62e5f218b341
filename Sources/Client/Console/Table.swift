import ControlAPI
import Foundation

/// A table for people: columns as wide as their widest cell.
package struct Table {
    /// The cells, with the header first.
    package var rows: [[String]]

    /// Creates a table with only a header row.
    package init(header: [String]) {
        rows = [header]
    }

    /// The lines, with control characters escaped and without blanks at their ends.
    package var lines: [String] {
        let rows = rows.map { $0.map(TerminalText.escaped) }
        let columns = rows.map(\.count).max() ?? 0
        let widths = (0..<columns).map { column in
            rows.map { column < $0.count ? $0[column].count : 0 }.max() ?? 0
        }
        return rows.map { Table.line(of: $0, widths) }
    }

    /// One row of escaped cells in columns of these widths.
    package static func line(of row: [String], _ widths: [Int]) -> String {
        var line = ""
        for (column, cell) in row.enumerated() {
            line += cell
            if column + 1 < row.count {
                line += String(repeating: " ", count: widths[column] - cell.count + 2)
            }
        }
        while line.last == " " { line.removeLast() }
        return line
    }
}

/// Lines with a label each, as in `client status`.
package enum Fields {
    /// A labelled line, which is left out when it has no value.
    package typealias Field = (label: String, value: String?)

    private static let labelWidth = 12

    /// Formats the fields as lines, with their values aligned.
    package static func lines(of fields: [Field]) -> [String] {
        fields.compactMap { label, value in
            guard let value, !value.isEmpty else { return nil }
            return "\(label):".padding(toLength: labelWidth, withPad: " ", startingAt: 0) + value
        }
    }
}
