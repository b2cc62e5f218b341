import APIClient
import Console
import ControlAPI
import Foundation
import Model
import Workspace

/// The table that `client compare` prints: a row for each array member or task.
struct Comparison {
    /// One compared array member or task.
    struct Row {
        let task: TaskView
        /// The ID of the task or array member; in a retried array, this may be the member's ID in
        /// the original array.
        let id: String
        let view: RowView
        /// The parameters: an array member's grid values or input entry, or a task's labels.
        let values: [(name: String, text: String)]
        let readings: [ResultReader.Reading]
    }

    private struct Column {
        /// The column's heading in CSV; in a table, `title` overrides it.
        var key: String
        var title: String?
        /// The cell's exact text; empty if the row has none.
        let text: (Row) -> String
        /// Returns the cell's text for display in a table, where that differs from the exact text.
        var shown: ((Row) -> String?)?
        /// Whether the column's values are read from a result file.
        var isResult = false
    }

    private var rows: [Row]
    private let files: [String]
    private var columns: [Column] = []

    /// The maximum number of causes per file, and of rows per cause, in a notice about unreadable
    /// files.
    private static let namedMax = 5
    /// The minimum width of the LAST LINE column.
    private static let lineColumnsMin = 20

    /// Builds the columns; `files` holds the paths, as the user typed them, of the result files
    /// read for each row.
    init(_ rows: [Row], files: [String]) {
        (self.rows, self.files) = (rows, files)
        let values = rows.flatMap { $0.values.map(\.name) }.distinct.map { name in
            Column(key: name) { $0.values.first { $0.name == name }?.text ?? "" }
        }
        var taken = Set(values.map(\.key))
        func unique(_ column: Column, prefix: String) -> Column {
            var column = column
            while !taken.insert(column.key).inserted { column.key = "\(prefix).\(column.key)" }
            return column
        }
        let last = Column(key: "last_line", title: "LAST LINE") { $0.view.lastLine ?? "" }
        let own = [identity, Self.measures, [last]].map { $0.map { unique($0, prefix: "task") } }
        let results = files.indices.flatMap { file in
            self.results(of: file).map { unique($0, prefix: ResultReader.stem(of: files[file])) }
        }
        columns = own[0] + values + own[1] + results + own[2]
    }

    /// The keys that `sort` takes.
    var keys: [String] { columns.map(\.key) }

    /// Sorts by a column, numbers first and empty cells last; returns whether there is such a column.
    mutating func sort(by key: String, isReversed: Bool) -> Bool {
        let loose = columns.first {
            [$0.key, $0.title].contains { $0?.lowercased() == key.lowercased() }
        }
        guard let column = columns.first(where: { $0.key == key }) ?? loose else { return false }
        let keyed = rows.map { row -> (kind: Int, number: Double, text: String, row: Row) in
            let text = column.text(row)
            guard let number = ResultFile.value(of: text) else {
                // Sort a line such as `score 56` by its final number.
                let end = text.split(whereSeparator: " =:".contains).last ?? text[...]
                guard let number = ResultFile.value(of: String(end)), !number.isNaN else {
                    return (text.isEmpty ? 3 : 1, 0, text, row)
                }
                return (1, number, String(text[..<end.startIndex]), row)
            }
            return number.isNaN ? (2, 0, "", row) : (0, number, "", row)
        }
        rows = keyed.sorted { left, right in
            guard left.kind == right.kind else { return left.kind < right.kind }
            let (first, second) = isReversed ? (right, left) : (left, right)
            return (first.text, first.number) < (second.text, second.number)
        }.map(\.row)
        return true
    }

    /// The table; on a terminal, its last column is cut to fit.
    func lines(columns width: Int?) -> [String] {
        var table = Table(header: columns.map { $0.title ?? $0.key })
        table.rows += rows.map { row in
            columns.map { ($0.shown?(row) ?? $0.text(row)).nonEmpty ?? "-" }
        }
        let lines = table.lines
        guard let width, let heading = lines.first else { return lines }
        return lines.map { Screen.cut($0, to: max(width, heading.count + Self.lineColumnsMin)) }
    }

    /// The table as CSV, with exact numbers.
    var csv: String {
        ([keys] + rows.map { row in columns.map { $0.text(row) } }).map {
            CSV.record($0) { ResultFile.value(of: $0) != nil }
        }.joined()
    }

    /// The rows for `-o json`.
    var records: [some Encodable] {
        rows.map { row in
            let results = columns.filter(\.isResult).map { ($0.key, $0.text(row)) }.filter {
                !$0.1.isEmpty
            }
            return Record(
                id: row.id, name: row.task.name, member: row.view.index,
                values: Dictionary(row.values.map { ($0, $1) }) { $1 }, state: row.view.state,
                exitCode: row.view.exitCode, seconds: row.view.seconds,
                memoryPeak: row.view.memoryPeak,
                lastLine: row.view.lastLine,
                results: Dictionary(results.map { ($0, Number(text: $1)) }) { $1 })
        }
    }

    /// The columns that come from result files, each with its exact and rounded text by row.
    var resultColumns: [(key: String, cell: (Row) -> (exact: String, shown: String))] {
        columns.filter(\.isResult).map { column in
            (column.key, { (column.text($0), column.shown?($0) ?? "") })
        }
    }

    /// The IDs of the rows, in order.
    var ids: [String] { rows.map(\.id) }

    /// One notice for each result file that could not be read for some rows, plus one if any row's
    /// log could not be read.
    var notices: [String] {
        let gaps = files.indices.map { file in
            summary(of: files[file]) { row in
                if case .failure(let error) = row.readings[file] { error.cause } else { nil }
            }
        }
        let logs = summary(of: "the output") { $0.view.logError.map { _ in "cannot be read" } }
        return (gaps + [logs]).compactMap { $0 }
    }

    private func summary(of subject: String, cause: (Row) -> String?) -> String? {
        let failed = rows.compactMap { row in cause(row).map { (cause: $0, name: label(of: row)) } }
        let causes = failed.map(\.cause).distinct
        let clauses = causes.prefix(Self.namedMax).map { cause in
            let names = failed.filter { $0.cause == cause }.map(\.name)
            let noun = (isOneArray ? "member" : "task") + (names.count > 1 ? "s" : "")
            return "for \(noun) \(names.prefix(Self.namedMax).listed(of: names.count)) it \(cause)"
        }
        let more = causes.count > clauses.count ? "; and it has other faults in further rows" : ""
        return clauses.nonEmpty.map { "\(subject): \($0.joined(separator: "; "))\(more)" }
    }

    private var isOneArray: Bool {
        rows.first?.view.index != nil && rows.first?.task.id == rows.last?.task.id
            && Set(rows.map(\.task.id)).count == 1
    }

    private func label(of row: Row) -> String {
        columns.first.map { $0.shown?(row) ?? $0.text(row) } ?? row.id
    }

    /// The columns that identify a row, such as its array index, task ID or name.
    private var identity: [Column] {
        guard !isOneArray else {
            return [Column(key: "member", title: "MEMBER") { "\($0.view.index ?? 0)" }]
        }
        var task = Column(key: "task", title: "TASK") { $0.id }
        task.shown = { row in
            ShortID.of(MemberID(row.id)?.array ?? row.id)
                + (row.view.index.map { "_\($0)" } ?? "")
        }
        let others = [
            Column(key: "name", title: "NAME") { $0.task.name ?? "" },
            Column(key: "commit", title: "COMMIT") { $0.task.spec?.commitText ?? "" },
            Column(key: "command", title: "COMMAND") { Shell.line($0.task.command) },
        ]
        return [task] + others.filter { Set(rows.map($0.text)).count > 1 }
    }

    private static var measures: [Column] {
        var seconds = Column(key: "seconds", title: "TIME") {
            $0.view.seconds.map { "\($0)" } ?? ""
        }
        seconds.shown = { $0.view.seconds.map { DurationText.precise(.seconds($0)) } }
        var memory = Column(key: "memory_peak", title: "MEMORY") {
            $0.view.memoryPeak.map { "\($0)" } ?? ""
        }
        memory.shown = { $0.view.memoryPeak.map(UsageText.bytes) }
        return [Column(key: "state", title: "STATE") { $0.view.state.name }, seconds, memory]
    }

    private func results(of file: Int) -> [Column] {
        func fields(_ row: Row) -> [ResultFile.Field] {
            (try? row.readings[file].get().fields) ?? []
        }
        return rows.flatMap { fields($0).map(\.name) }.distinct.map { name in
            func text(_ row: Row) -> String { fields(row).first { $0.name == name }?.text ?? "" }
            return Column(key: name, text: text, shown: { Self.rounded(text($0)) }, isResult: true)
        }
    }

    /// Rounds a long decimal number to six significant digits; other text is unchanged.
    private static func rounded(_ text: String) -> String {
        guard text.count > 9, Int(text) == nil, let number = ResultFile.value(of: text) else {
            return text
        }
        return String(format: "%.6g", number)
    }

    private struct Record: Encodable {
        let id: String
        let name: String?
        let member: UInt32?
        let values: [String: String]
        let state: RunState
        let exitCode: Int32?
        let seconds: Double?
        let memoryPeak: UInt64?
        let lastLine: String?
        let results: [String: Number]

        enum CodingKeys: String, CodingKey {
            case id, name, member, values, state, seconds, results
            case exitCode = "exit_code"
            case memoryPeak = "memory_peak"
            case lastLine = "last_line"
        }
    }

    /// Encodes as a JSON number, or as a string if JSON cannot represent it, as with `nan`.
    private struct Number: Encodable {
        let text: String

        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            if let whole = Int64(text) { return try container.encode(whole) }
            guard let value = ResultFile.value(of: text), value.isFinite else {
                return try container.encode(text)
            }
            try container.encode(value)
        }
    }
}

extension SpecView {
    /// The abbreviated Git commit hash, with a `+` if there were uncommitted changes, and a mark for `--sync`.
    var commitText: String? {
        let commit = localCommit.map { String($0.prefix(12)) + (localChanges == true ? "+" : "") }
        return sync == true
            ? [commit, "(synced)"].compactMap { $0 }.joined(separator: " ") : commit
    }
}
