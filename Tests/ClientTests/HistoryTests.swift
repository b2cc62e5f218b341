import StateLiterals
import ArgumentParser
import ControlAPI
import Foundation
import Model
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import ClientFixtures
@testable import Submission
@testable import Workspace

/// Tests `client list`, `client status` and task names, against a node that always lists all tasks.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct HistoryTests {
    private static let now = WallTime(milliseconds: 1_800_000_000_000)

    /// A task that was submitted `age` seconds ago, started a second later, and ran for `time`.
    private static func task(
        _ number: Int, age: Int, time: Int? = 1, name: String? = nil
    ) -> TaskView {
        var task = TaskView(
            id: String(format: "01900000-0000-7000-8000-%012d", number),
            state: time == nil ? "running" : "complete", command: ["make", "all"],
            submitted: "\(now + .seconds(-age))")
        (task.name, task.node, task.attempt) = (name, "a", 1)
        task.started = "\(now + .seconds(1 - age))"
        task.ended = time.map { "\(now + .seconds(1 - age + $0))" }
        task.exitCode = time.map { _ in 0 }
        return task
    }

    /// A long-running task, a long one that just ended, and 22 short ones.
    private static let tasks =
        [task(1, age: 200_000, time: nil), task(2, age: 11_200, time: 11_100, name: "cafe")]
        + (3...24).map { task($0, age: 10_000 - $0 * 100, name: $0 < 6 ? "build" : nil) }

    /// Selects tasks as a node does.
    private static func list(for path: String) throws -> FakeNode.Answer {
        let query = URLComponents(string: path)?.queryItems ?? []
        func values(_ name: String) -> [String] {
            query.filter { $0.name == name }.compactMap(\.value)
        }
        var window = TaskWindowFilter<TaskView>(try TaskWindow(now: now) { values($0).first })
        let (states, names) = (values("state"), values("name"))
        for task in tasks where states.isEmpty || states.contains(task.state.name) {
            guard names.isEmpty || task.name.map(names.contains) == true else { continue }
            window.add(task, ended: task.endTime)
        }
        let (items, omittedCount) = window.finish()
        return .list(items, omittedCount: omittedCount)
    }

    private func withNode(_ body: (Connection) async throws -> Void) async throws {
        try await FakeNode.run { request, _ in
            guard request.path.hasPrefix(APIPaths.tasks + "/") else {
                return try HistoryTests.list(for: request.path)
            }
            let part = request.path.dropFirst(APIPaths.tasks.count + 1)
            guard let task = HistoryTests.tasks.first(where: { $0.id.hasSuffix(part) }) else {
                return try FakeNode.refusal(404, "not_found")
            }
            return .whole(200, try FakeNode.text(task))
        } _: { _, connection in
            try await body(connection)
        }
    }

    @Test func `options select tasks, and the table counts the hidden ones`() async throws {
        let since = ["--since", "\(HistoryTests.now + .seconds(-7_699))"]
        let rows: [(words: [String], columns: Int?, numbers: [Int], last: String?)] = [
            (
                [], 80, [1, 2] + Array(6...24),
                "3 older tasks are hidden; use --all, --since or --limit."
            ),
            ([], nil, Array(1...24), nil), (["--all"], 80, Array(1...24), nil),
            (["--state", "complete"], 80, Array(2...24), nil),
            (["--limit", "2"], 80, [23, 24], "22 older tasks are hidden."),
            (["--limit", "2", "--name", "build"], 80, [4, 5], "1 older task is hidden."),
            (since, nil, [1, 2, 23, 24], nil), (since + ["-n", "3"], nil, [2, 23, 24], nil),
        ]
        try await withNode { connection in
            for row in rows {
                var lines: [String] = []
                try await ListCommand.parse(row.words)
                    .table(connection, columns: row.columns, now: HistoryTests.now) {
                        lines.append($0)
                    }
                if let last = row.last { #expect(lines.popLast() == last) }
                let length = row.columns == nil ? 36 : 12
                let numbers = lines.dropFirst().map { Int($0.prefix(length).suffix(12)) ?? -1 }
                #expect(numbers == row.numbers, "\(row.words)")
            }
        }
    }

    @Test func `an ID wins over a name, and a name means its newest task`() async throws {
        try await withNode { connection in
            var found: [String] = []
            for text in ["build", "cafe", "07", "nobody"] {
                found.append((try? await connection.findTask(text))?.id ?? "none")
            }
            #expect(found == [4, 1, 6].map { HistoryTests.tasks[$0].id } + ["none"])
        }
    }

    @Test func `the compact table fits the terminal and keeps IDs unique`() {
        var tasks = Array(HistoryTests.tasks.prefix(2))
        tasks[0].name = String(repeating: "n", count: 63)
        tasks[0].command = ["echo", "\u{1B}[2J", String(repeating: "語", count: 99)]
        (tasks[1].state, tasks[1].exitCode) = ("failed", 3)
        tasks[1].submitter = "continuous-integration"
        var rows = tasks.map { CompactTaskTable.row(of: $0, now: HistoryTests.now) }
        #expect(
            CompactTaskTable.lines(of: rows, width: 84) == [
                "ID            STATE       AGE  TIME   SUBMITTER   NODE  NAME        COMMAND",
                #"000000000001  running     2d   2d07h  -           a     nnnnnnnnn…  echo \x1b[2J 語…"#,
                "000000000002  failed (3)  3h   3h05m  continuou…  a     cafe        make all",
            ])
        rows[1][0] = "02" + rows[0][0].dropFirst(2)
        #expect(CompactTaskTable.lines(of: rows, width: 200)[2].hasPrefix(rows[1][0]))
    }

    @Test func `status shows usage beside requests, and the state of the outputs`() {
        var task = HistoryTests.task(7, age: 100, time: 10)
        var spec = SpecView(command: task.command)
        (spec.cpus, spec.memory, spec.unnamedLimits) = (2, 1 << 30, ["memory"])
        spec.files = FilesView(inputs: TreeView(digest: nil, sizeBytes: 2_048, entries: 3))
        task.spec = spec
        task.usage = UsageView(
            ResourceUsage(
                cpuMicroseconds: 15_000_000, memoryPeakBytes: 5 << 20, readBytes: 0, writtenBytes: 0
            ))
        let tree = TreeView(digest: "sha256:0", sizeBytes: 12, entries: 1)
        let copy = "Copy with:  client cp --node b:1 000000000007: results/"
        let rows: [(outputs: OutputsView?, text: String)] = [
            (OutputsView(files: tree), "12 B in 1 entry"), (nil, "none"),
            (
                OutputsView(files: tree, lost: true),
                "lost: no reachable node has them (12 B in 1 entry)"
            ),
            (OutputsView(error: "disk full"), "could not be stored: disk full"),
        ]
        for (index, row) in rows.enumerated() {
            task.outputs = row.outputs
            let lines = StatusPage(task: task, now: HistoryTests.now, nodeOption: "b:1").lines
            let wanted: Set = [
                "CPU       2 cores            1.50 cores on average, 15 s of CPU time",
                "Memory    1.0 GiB (or more)  5.0 MiB at peak", "Files sent: 2.0 KiB in 3 entries",
                "Outputs:    \(row.text)",
            ]
            #expect(wanted.subtracting(lines).isEmpty, "\(lines)")
            #expect(lines.contains(copy) == (index == 0))
        }
    }
}
