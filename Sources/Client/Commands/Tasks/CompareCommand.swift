import APIClient
import ArgumentParser
import Console
import ControlAPI
import FileTrees
import Model
import Workspace

/// `client compare`: prints a table that compares an array's members, or several tasks.
struct CompareCommand: AsyncParsableCommand {
    /// How the rows are printed.
    enum Style: String, ExpressibleByArgument, CaseIterable { case table, csv, json, name }

    static let configuration = CommandConfiguration(
        commandName: "compare", abstract: "Compare the members of a sweep, or several tasks.",
        discussion: """
            Prints a row for each member or task: its values, state, time, peak memory and last line \
            of output. It also works while they run. A retry is shown together with the array that \
            it continues.

            --read adds the numbers in a file that each one wrote: those of a JSON file, or of the \
            last row of a CSV file. Only that file is fetched. If it is missing or broken, the cells \
            stay empty, and one line says so.

            Examples:
              client compare lr
              client compare lr --read results/final.json --sort loss
              client compare lr --read 'logs/*/metrics.csv' --sort val_acc --reverse
              client compare lr --read 'out/{lr}-{seed}.json' -o csv >sweep.csv
              client compare --label batch=42
            """)

    /// The maximum number of rows in a comparison, since all are held in memory.
    private static let rowCountMax = 200_000

    @OptionGroup var common: CommonOptions
    @Option(
        help: ArgumentHelp(
            "Add the numbers in this output file. Takes a quoted glob, and {NAME}, {} or {index} for a "
                + "member's value or index. Repeatable.", valueName: "file"))
    var read: [String] = []
    @Option(help: ArgumentHelp("Sort by this column, the lowest first.", valueName: "column"))
    var sort: String?
    @Flag(name: .shortAndLong, help: "With --sort, put the highest first.") var reverse = false
    @Option(name: .shortAndLong, help: .format) var output = Style.table
    @OptionGroup var targets: TaskTargets

    func validate() throws {
        guard sort != nil || !reverse else {
            throw ValidationError("--reverse needs --sort COLUMN.")
        }
        guard !read.contains("") else { throw ValidationError("--read needs a file's name.") }
    }

    func run() async throws {
        let connection = try common.connection
        let tasks = try await targets.selector.runs(or: targets.ids, connection)
        guard tasks.reduce(0, { $0 + ($1.array?.members ?? 1) }) <= Self.rowCountMax else {
            throw ClientFailure(
                "compare takes at most \(Self.rowCountMax) rows; name fewer arrays, or single members"
            )
        }
        var rows: [Comparison.Row] = []
        for task in tasks {
            rows += try await Comparison.rows(of: task, connection) { owner in
                try read.map { try place(of: $0, in: owner) }
            }
        }
        var comparison = Comparison(rows, files: read)
        let isSorted = sort.map { comparison.sort(by: $0, isReversed: reverse) } ?? true
        switch output {
        case .table: Output.lines(comparison.lines(columns: Screen.columns))
        case .csv: try? Output.deliver(comparison.csv.utf8, to: 1)
        case .json: try Output.json(comparison.records)
        case .name: Output.lines(comparison.ids)
        }
        comparison.notices.forEach(Output.notice)
        guard !isSorted, let sort else { return }
        guard read.isEmpty || tasks.allSatisfy(\.isTerminal) else {
            return Output.notice("not sorted, since no row has a column \(sort) yet")
        }
        let keys = comparison.keys
        throw ClientFailure(
            "--sort: there is no column \(sort)\(read.isEmpty ? " without --read" : ""); there are "
                + keys.prefix(30).listed(of: keys.count))
    }

    /// Maps a `--read` path into the task's `/work`.
    ///
    /// If the client runs in the task's project, a relative path starts at the current folder.
    private func place(of file: String, in task: TaskView) throws -> String {
        let project = try? Project.find()
        let own =
            project?.top == task.spec?.resultFolder
            ? project?.place(of: file, isPattern: true) : nil
        let path = TaskCopy.place(of: own ?? file)
        do {
            return try TreePath(path).description
        } catch {
            throw ClientFailure("--read: \(error)", code: 64)
        }
    }
}
