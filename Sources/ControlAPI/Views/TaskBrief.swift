import Foundation
package import Model

/// What a queue or an accounting table shows of a task.
///
/// A brief list sends it as one line of tab-separated fields, which is cheaper to write and read
/// than a `TaskView` in JSON. `openapi.json` lists the fields.
package struct TaskBrief: Sendable {
    private final class Whole: Sendable {
        let view: TaskView

        init(_ view: TaskView) { self.view = view }
    }

    /// The task's ID.
    package var id: String
    /// The task's state.
    package var state: RunState
    /// When the task was submitted, when its program started, and when it ended.
    package var submitted, started, ended: WallTime?
    /// The submitter, the task's name, its command's first word, and its newest attempt's node.
    package var submitter, name, program, node: String?
    /// The priority, and the process's exit code.
    package var priority, exitCode: Int32?
    /// The time limit in force, and the cores for which the task asks.
    package var timeoutSeconds, cpus: Double?
    /// The `WaitView.kind` of a queued task, if the list has reasons.
    package var waitKind: String?
    /// Whether the task is held, and whether one of its processes was killed for its memory.
    package var isHeld = false, outOfMemory = false
    /// The attempt count.
    package var attempt = 0
    /// The causes of the task's state.
    package var causes: [TaskCause] = []
    /// What the ended task has used.
    package var usage: UsageView?
    /// `KEY=VALUE` labels.
    package var labels: [String] = []
    private var source: Whole?

    /// All that the node has sent, if that was more than a line: always for arrays and ranks.
    package var whole: TaskView? { source?.view }
    /// An array's progress.
    package var array: ArrayProgressView? { source?.view.array }
    /// The newest attempt's ranks, for a task on several nodes.
    package var ranks: [RankView]? { source?.view.ranks }
    /// Whether the task has ended.
    package var isTerminal: Bool { RunState.finished.contains(state) }

    package init(id: String, state: RunState) { (self.id, self.state) = (id, state) }

    /// Sums up a view, and keeps it.
    package init(_ task: TaskView) {
        func time(_ text: String?) -> WallTime? {
            text.flatMap { try? Quantities.time($0, now: WallTime(milliseconds: 0)) }
        }
        self.init(id: task.id, state: task.state)
        (submitted, started) = (time(task.submitted), time(task.started))
        ended = task.isTerminal ? time(task.ended) : nil
        (submitter, name, program, node) = (
            task.submitter, task.name, task.command.first, task.node
        )
        (priority, exitCode, attempt) = (task.priority, task.exitCode, task.attempt)
        (timeoutSeconds, cpus) = (task.timeoutSeconds, task.spec?.cpus)
        (waitKind, isHeld, outOfMemory) = (task.waiting?.kind, task.held == true, task.outOfMemory)
        causes = task.causes ?? []
        (usage, labels, source) = (task.usage, task.labels ?? [], Whole(task))
    }

    /// Appends the task's line; an absent value is an empty field.
    package func write(to bytes: inout [UInt8]) {
        func add(_ text: String?) {
            bytes.append(UInt8(ascii: "\t"))
            guard var text else { return }
            let isPlain = text.withUTF8 { $0.allSatisfy { $0 >= 0x20 } }
            bytes.append(contentsOf: (isPlain ? text : TerminalText.escaped(text)).utf8)
        }
        bytes.append(contentsOf: id.utf8)
        add(state.name)
        add(waitKind)
        add(submitted?.milliseconds.description)
        add(started?.milliseconds.description)
        add(ended?.milliseconds.description)
        add(submitter)
        add(name)
        add(program)
        add(node)
        add(priority?.description)
        add(timeoutSeconds?.description)
        add(cpus?.description)
        add(isHeld ? "1" : nil)
        add(attempt.description)
        add(exitCode?.description)
        add(outOfMemory ? "1" : nil)
        add(causes.isEmpty ? nil : causes.map(\.name).joined(separator: ","))
        add(usage.map { "\($0.cpuSeconds),\($0.memoryPeak),\($0.read),\($0.written)" })
        for label in labels { add(label) }
        bytes.append(UInt8(ascii: "\n"))
    }

    /// Reads the fields of a line; `nil` if it has too few.
    fileprivate init?(fields line: UnsafeRawBufferPointer) {
        var start = 0
        func next() -> String? {
            var end = start
            while end < line.count, line[end] != UInt8(ascii: "\t") { end += 1 }
            defer { start = end + 1 }
            guard end > start else { return nil }
            return String(
                decoding: UnsafeRawBufferPointer(rebasing: line[start..<end]), as: UTF8.self)
        }
        func time() -> WallTime? { next().flatMap { Int64($0) }.map { WallTime(milliseconds: $0) } }
        func amount(_ text: String?) -> Double? {
            text.flatMap { Double($0) }.flatMap { (0..<1e15).contains($0) ? $0 : nil }
        }
        guard let id = next(), let state = next() else { return nil }
        self.init(id: id, state: RunState(state))
        waitKind = next()
        (submitted, started, ended) = (time(), time(), time())
        (submitter, name, program, node) = (next(), next(), next(), next())
        priority = next().flatMap { Int32($0) }
        (timeoutSeconds, cpus, isHeld) = (amount(next()), amount(next()), next() != nil)
        attempt = next().flatMap { UInt32($0) }.map { Int($0) } ?? 0
        (exitCode, outOfMemory) = (next().flatMap { Int32($0) }, next() != nil)
        causes = next()?.fields(separatedBy: ",").map { TaskCause($0) } ?? []
        guard start <= line.count else { return nil }
        if let parts = next()?.fields(separatedBy: ","), parts.count == 4 {
            let bytes = parts.dropFirst().map { UInt64($0) ?? 0 }
            usage = UsageView(
                cpuSeconds: amount(parts[0]) ?? 0, memoryPeak: bytes[0], read: bytes[1],
                written: bytes[2])
        }
        labels.reserveCapacity(12)
        while start < line.count { labels.append(next() ?? "") }
    }
}

/// Splits a brief list into tasks; a line that begins with `{` is a whole `TaskView`.
package struct TaskBriefLines {
    private var lines = LineSplitter()

    package init() {}

    /// Appends bytes; returns the tasks that they complete.
    ///
    /// - Throws: `DecodingError` for an invalid line, `LineFailure` for an overlong one.
    package mutating func take(_ bytes: some Sequence<UInt8>) throws -> [TaskBrief] {
        try lines.take(bytes).filter { !$0.isEmpty }.map { line in
            guard line.first != UInt8(ascii: "{") else {
                return TaskBrief(try JSONDecoder().decode(TaskView.self, from: line))
            }
            guard let task = line.withUnsafeBytes({ TaskBrief(fields: $0) }) else {
                throw DecodingError.dataCorrupted(
                    .init(codingPath: [], debugDescription: "a task's line has too few fields"))
            }
            return task
        }
    }
}

extension UsageView {
    fileprivate init(cpuSeconds: Double, memoryPeak: UInt64, read: UInt64, written: UInt64) {
        self.cpuSeconds = cpuSeconds
        self.memoryPeak = memoryPeak
        self.read = read
        self.written = written
    }
}
