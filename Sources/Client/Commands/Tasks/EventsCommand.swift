import APIClient
import ArgumentParser
import Console
import ControlAPI
import Foundation
import Model
import Submission

/// `client events`: what has happened to a task, or what happens in the cluster from now on.
struct EventsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "events", abstract: "Show a task's history, or stream cluster events.",
        discussion: """
            With an ID, shows the task's submission, each attempt with its node and fencing \
            token, and its result. Timestamps come from each node's own clock.

            Without an ID, streams changes to all tasks and nodes until interrupted. With \
            --name, --label, --mine or --submitter, streams only changes to the selected tasks. \
            After a broken connection or a restart of the node it resumes, and reports on standard \
            error if events are missing. It exits with 1 if the node stays away for a minute.
            """)

    @OptionGroup var common: CommonOptions
    @Option(
        name: [.customShort("o"), .long],
        help: ArgumentHelp("Output format; json prints one object per line.", valueName: "format"))
    var output: EventFormat = .table
    @Flag(
        name: [.customShort("f"), .long], help: "Keep printing new events until the task finishes.")
    var follow = false
    @OptionGroup var selector: TaskSelector
    @Argument(help: .taskIDOrName) var id: String?

    func validate() throws {
        if let id { try selector.check([id]) }
    }

    func run() async throws {
        let connection = try common.connection
        guard let id else { return try await followCluster(connection) }
        let task = try await connection.findTask(id)
        var shown: Set<TaskEvent> = []
        try show(TaskEvent.history(of: task), except: &shown)
        guard follow, !(task.isTerminal && !task.unconfirmed) else { return }
        try await connection.watch(task.id) { try show(TaskEvent.history(of: $0), except: &shown) }
    }

    /// Prints the events not shown yet, which need not be the newest ones.
    private func show(_ events: [TaskEvent], except shown: inout Set<TaskEvent>) throws {
        for event in events where shown.insert(event).inserted { try show(event) }
    }

    private func show(_ event: TaskEvent) throws {
        switch output {
        case .table: try Output.line(ShortID.shown(event.line), isFollowed: follow)
        case .json: try Output.line(JSONText(of: event, isPretty: false), isFollowed: follow)
        }
    }

    private func followCluster(_ connection: Connection) async throws {
        let submitter = try await selector.owner.name(on: connection)
        var repeats = RepeatFilter()
        try await connection.followEvents { data in
            let task = try? JSONDecoder().decode(TaskView.self, from: data)
            if let task, repeats.isRepeat(task) { return }
            if selector.isGiven {
                guard let task, submitter == nil || task.submitter == submitter,
                    selector.choice.contains(name: task.name, labels: task.labels ?? [])
                else { return }
            }
            switch output {
            case .json: try Output.line(JSONText(data), isFollowed: true)
            case .table:
                if let task {
                    var event = TaskEvent.latest(of: task)
                    event?.submitter = task.submitter
                    try Output.line(
                        ShortID.shown("\(task.id)  \(event?.line ?? task.state.name)"),
                        isFollowed: true)
                } else if let node = try? JSONDecoder().decode(NodeView.self, from: data) {
                    try Output.line("node \(node.name) is \(node.state)", isFollowed: true)
                }
            }
        }
    }
}

/// Detects repeated events, such as an array's end announced twice.
struct RepeatFilter {
    /// How many tasks are remembered for dropping duplicate events; a limit is safe because
    /// duplicates arrive close together.
    static let countMax = 4_096

    private var latest: [String: Int] = [:]

    /// Whether the task looks as it did in its previous event.
    mutating func isRepeat(_ task: TaskView) -> Bool {
        if latest.count == Self.countMax, latest[task.id] == nil { latest = [:] }
        var task = task
        // Changes of a task's ranks don't count as events.
        if task.ranks != nil { (task.ranks, task.waitsFor) = (nil, nil) }
        let hash = task.hashValue
        return latest.updateValue(hash, forKey: task.id) == hash
    }
}

/// How events are shown.
enum EventFormat: String, ExpressibleByArgument, CaseIterable {
    case table
    case json
}

/// Something that has happened to a task.
struct TaskEvent: Codable, Hashable {
    var time: String?
    /// The event's name: `submitted`, `claimed`, `started`, an attempt's outcome, `ended` (for the
    /// whole task), `stopped` (for an array that starts no more chunks), `changed` or `cancel`.
    var event: String
    var attempt: Int?
    var node: String?
    var token: String?
    var exitCode: Int32?
    var reason: String?
    /// Who submitted the task; in a task's history, only the `submitted` event sets this.
    var submitter: String?
    /// Who changed or canceled the task.
    var by: String?

    enum CodingKeys: String, CodingKey {
        case time, event, attempt, node, token, reason, submitter, by
        case exitCode = "exit_code"
    }

    var line: String {
        var words = [ClockZone.local.text(time ?? "-", showsMilliseconds: true), event]
        if let attempt { words.append("attempt=\(attempt)") }
        if let node { words.append("node=\(node)") }
        if let token { words.append("token=\(token)") }
        if let exitCode { words.append("exit=\(exitCode)") }
        if let submitter { words.append("submitter=\(submitter)") }
        if let by { words.append("by=\(by)") }
        if let reason, !reason.isEmpty { words.append("(\(reason))") }
        return words.joined(separator: "  ")
    }

    /// The task's newest event; for an unfinished array, its current progress.
    static func latest(of task: TaskView) -> TaskEvent? {
        guard let array = task.array, !task.isTerminal else {
            var event = history(of: task).last
            let canceler = task.changes?.first { $0.option == "cancel" }?.by
            if task.state == .canceled { event?.by = canceler }
            return event
        }
        if let change = changes(of: task).last, let time = WallTime(api: change.time),
            .now - time < .seconds(2)
        {
            return change
        }
        return TaskEvent(
            time: Quantities.text(WallTime.now), event: task.state.name,
            reason: ArrayText.counts(array))
    }

    /// The latest change of each of a task's settings, and its cancel.
    static func changes(of task: TaskView) -> [TaskEvent] {
        (task.changes ?? []).map {
            let isCancel = $0.option == "cancel"
            return TaskEvent(
                time: $0.time, event: isCancel ? "cancel" : "changed",
                reason: isCancel ? nil : $0.text, by: $0.by)
        }
    }

    /// The task's known events, attempt by attempt.
    static func history(of task: TaskView) -> [TaskEvent] {
        var events = [
            TaskEvent(time: task.submitted, event: "submitted", submitter: task.submitter)
        ]
        if task.array != nil, let started = task.started {
            events.append(TaskEvent(time: started, event: "started"))
        }
        if let reason = task.array?.stopReason {
            events.append(TaskEvent(event: "stopped", reason: reason))
        }
        for attempt in task.attempts {
            func event(_ name: String, at time: String?) -> TaskEvent {
                TaskEvent(
                    time: time, event: name, attempt: attempt.attempt, node: attempt.node,
                    token: attempt.token)
            }
            events.append(event("claimed", at: attempt.claimed))
            if let started = attempt.started { events.append(event("started", at: started)) }
            guard RunState.finished.contains(attempt.state) else { continue }
            var end = event(attempt.shownState, at: attempt.ended)
            end.exitCode = attempt.exitCode
            end.reason = attempt.reason.isEmpty ? nil : attempt.reason
            events.append(end)
        }
        for change in changes(of: task) {
            let later = events.dropFirst().firstIndex { $0.time ?? "" > change.time ?? "" }
            events.insert(change, at: later ?? events.endIndex)
        }
        if task.isTerminal {
            var end = TaskEvent(time: task.ended, event: "ended")
            end.reason = task.unconfirmed ? "\(task.state), unconfirmed" : task.state.name
            if let array = task.array, !task.unconfirmed {
                end.reason = "\(task.state): \(ArrayText.counts(array))"
            }
            events.append(end)
        }
        return events
    }
}
