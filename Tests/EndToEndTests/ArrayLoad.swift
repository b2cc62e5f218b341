import Foundation
import Glibc
import TestSupport
import Testing

/// A steady load of arrays whose members record what they do in a journal on a shared volume.
///
/// To detect overlapping attempts, a member holds a file lock while any of its processes lives, and
/// reports in the journal if it finds the lock taken. One long task runs throughout, so that drains
/// and node losses must move it.
///
/// A paused member would keep its lock, so these tasks are killed instead of paused when a lease
/// ends. `FencingTests` covers pausing.
actor ArrayLoad {
    /// A line of the journal in which array members log their events.
    private struct Entry {
        /// The journal line's event: a task writes `start`, `stopped`, `end` or `overlap`, and the
        /// test writes `drained` or `resume`.
        let event: Substring
        let node: Substring
        let task: Substring
    }

    private static let arraySize = 4
    /// Another array is submitted when fewer array members than this are unfinished.
    private static let backlog = 3
    private static let script = """
        task=${MAGPIE_ARRAY_ID}_$MAGPIE_ARRAY_INDEX
        note() { echo "$1 $MAGPIE_NODE_NAME $task" >>/shared/journal; }
        exec 9>"/shared/lock.$task"
        flock -n 9 || { note overlap; exit 1; }
        trap 'note stopped; exit 143' TERM
        note start
        eval "$1" && note end
        """

    /// The node that takes submissions and the operator's commands.
    private(set) var entry: TestNode
    private let shared: URL
    private var arrays: [String] = []
    private var longArray = ""
    private var submission: Task<String, any Error>?
    private var feeder: Task<Void, any Error>?

    init(in shared: URL, through node: TestNode) {
        self.shared = shared
        entry = node
    }

    /// Submits through `node` from now on.
    ///
    /// Waits for the pending submission, so that the caller may then kill the previous node.
    func enter(through node: TestNode) async {
        entry = node
        _ = await submission?.result
    }

    func start() async throws {
        longArray = try await submit(1, "until [ -e /shared/done ]; do sleep 0.5; done")
        _ = try await nodeOfLongTask()
        feeder = Task {
            var (ended, read) = (0, 0)
            while !Task.isCancelled {
                ended += journal(from: &read).count { $0.event == "end" }
                if arrays.count * Self.arraySize - ended < Self.backlog {
                    // Submit in a separate `Task` that is never canceled: an interrupted client
                    // might have submitted an array whose ID the test would never learn.
                    let next = Task { try await submit(Self.arraySize, "sleep 1.5") }
                    submission = next
                    arrays.append(try await next.value)
                }
                try? await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    func stop() async {
        feeder?.cancel()
        _ = await feeder?.result
    }

    /// Appends an event of the test itself to the journal, in order with the tasks' events.
    nonisolated func note(_ event: String, _ node: String) throws {
        let file = open(shared.path + "/journal", O_WRONLY | O_APPEND | O_CLOEXEC)
        defer { close(file) }
        let line = "\(event) \(node) -\n"
        try #require(write(file, line, line.utf8.count) == line.utf8.count)
    }

    /// The current size in bytes of the journal in which array members log their events.
    nonisolated var mark: Int { journalBytes.count }

    /// Waits until an array member starts after `mark`, on the given node or on any.
    nonisolated func expectStart(on node: String?, after mark: Int) async throws {
        let line = Data("start \(node ?? "")".utf8)
        try await eventually("a task starts on \(node ?? "any node")") {
            journalBytes.dropFirst(mark).range(of: line) != nil
        }
    }

    /// The node that runs the long task; waits if the task is moving to another node.
    func nodeOfLongTask() async throws -> String {
        let task = longArray + "_1"
        try await eventually("the long task runs") { @Sendable [self] in
            let lines = journal
            guard let last = lines.lastIndex(where: { $0.task == task }) else { return false }
            return !lines[last...].contains { $0.event == "drained" && $0.node == lines[last].node }
        }
        return String(journal.last { $0.task == task }?.node ?? "")
    }

    /// Lets all tasks end, and checks the journal against what the cluster has acknowledged.
    func finishAndCheck() async throws {
        // The operator's commands may finish long before the array members do.
        try await eventually("enough members have ended") { @Sendable [self] in
            journal.count { $0.event == "end" } >= 30
        }
        feeder?.cancel()
        try await feeder?.value
        try Data().write(to: shared.appendingPathComponent("done"))
        let waited = try await entry.client(["wait", longArray] + arrays)
        #expect(waited.code == 0, "\(waited.output)\(waited.errors)")
        let lines = journal
        let members = arrays.flatMap { id in (1...Self.arraySize).map { "\(id)_\($0)" } }
        let ended = Set(lines.filter { $0.event == "end" }.map { String($0.task) })
        let lost = Set(members + [longArray + "_1"]).subtracting(ended)
        #expect(lost.isEmpty && members.count >= 30, "of \(members.count) members")
        let overlaps = lines.filter { $0.event == "overlap" }
        #expect(overlaps.isEmpty)
        var drained: Set<Substring> = []
        for line in lines {
            switch line.event {
            case "drained": drained.insert(line.node)
            case "resume": drained.remove(line.node)
            case _ where drained.contains(line.node): Issue.record("on a drained node: \(line)")
            default: break
            }
        }
        // When a drain's deadline moves the task, it gets SIGTERM and logs `stopped`. After a node
        // loss the guard kills it, so its last entry on that node is `start`.
        let history = lines.filter { $0.task == longArray + "_1" }
        let moves = zip(history, history.dropFirst()).filter {
            $1.event == "start" && $0.node != $1.node
        }
        #expect(moves.contains { $0.0.event == "stopped" }, "no deadline moved it: \(history)")
        #expect(moves.contains { $0.0.event == "start" }, "no loss moved it: \(history)")
    }

    private func submit(_ count: Int, _ work: String) async throws -> String {
        let result = try await entry.client(
            "run", "-d", "--array", "1-\(count)", "--cpus", "1", "-v", "\(shared.path):/shared",
            "--on-partition", "rerun", "sh", "-c", Self.script, "sh", work)
        guard result.code == 0 else { throw NeverHappened(description: result.errors) }
        return result.output.trimmingCharacters(in: .newlines)
    }

    private nonisolated var journalBytes: Data {
        FileManager.default.contents(atPath: shared.path + "/journal") ?? Data()
    }

    private nonisolated var journal: [Entry] {
        var start = 0
        return journal(from: &start)
    }

    /// Returns the journal's entries from byte `offset` on, and advances `offset` to the end.
    private nonisolated func journal(from offset: inout Int) -> [Entry] {
        let bytes = journalBytes.dropFirst(offset)
        offset += bytes.count
        return String(decoding: bytes, as: UTF8.self).split(separator: "\n")
            .map { $0.split(separator: " ") }.filter { $0.count == 3 }
            .map { Entry(event: $0[0], node: $0[1], task: $0[2]) }
    }
}
