import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// Writes a task list in the form that the client accepts, with what the caller may see.
struct TaskListWriter: Sendable {
    let mediaType: String
    private let caller: Caller
    private var bytes: [UInt8] = []
    /// What comes before the next task, in a JSON array.
    private var separator = "["

    private static let jsonArray = "application/json"

    init(for context: APIContext) {
        let accepted = context.request.headers[.accept] ?? ""
        mediaType =
            [APIPaths.briefs, APIPaths.frames].first { accepted.contains($0) } ?? Self.jsonArray
        caller = context.caller
    }

    var isBrief: Bool { mediaType == APIPaths.briefs }
    /// How much is written and not yet taken.
    var sizeBytes: Int { bytes.count }

    mutating func add(_ row: TaskListing.Row) throws {
        switch row {
        case .unclaimed(let record, let wait):
            var task = brief(of: record.id, record.spec, state: .queued, wait: wait)
            task.submitted = record.submitted
            task.write(to: &bytes)
        case .whole(let task, let wait)
        where isBrief && task.array == nil && task.spec.ranks == nil:
            brief(of: task, wait: wait?.kind).write(to: &bytes)
        case .whole(let task, let wait):
            var view = TaskView(listed: task)
            view.waiting = wait.map { WaitView($0) }
            try add(view, of: task.spec)
        }
    }

    mutating func add(_ member: ArrayMember, _ status: TaskStatus) throws {
        guard isBrief else {
            return try add(TaskView(listed: status).naming(member), of: status.spec)
        }
        var task = brief(of: status, wait: nil)
        task.id = member.name.description
        task.write(to: &bytes)
    }

    mutating func add(_ view: TaskView, of spec: TaskSpec) throws {
        var json = ByteBuffer(string: mediaType == Self.jsonArray ? separator : "")
        try json.write(
            json: view.shown(to: caller, of: spec), ending: mediaType == Self.jsonArray ? "" : "\n")
        bytes.append(contentsOf: json.readableBytesView)
        separator = ","
    }

    mutating func take() -> ByteBuffer {
        defer { bytes.removeAll(keepingCapacity: true) }
        return ByteBuffer(bytes: bytes)
    }

    /// The rest of the list.
    mutating func finish() -> ByteBuffer {
        if mediaType == Self.jsonArray {
            bytes.append(contentsOf: (separator == "[" ? "[]\n" : "]\n").utf8)
        } else if bytes.isEmpty {
            bytes.append(UInt8(ascii: "\n"))
        }
        return take()
    }

    private func brief(of id: TaskID, _ spec: TaskSpec, state: RunState, wait: WaitReason.Kind?)
        -> TaskBrief
    {
        var task = TaskBrief(id: id.description, state: state)
        (task.submitter, task.name) = (spec.submitter, spec.name)
        task.program = caller.command(of: spec).first
        (task.priority, task.timeoutSeconds) = (spec.priority, spec.timeLimit?.seconds)
        (task.labels, task.waitKind) = (spec.labels, wait?.rawValue)
        task.isHeld = spec.isHeld && !task.isTerminal
        if caller.maySeeDetails(of: spec.submitter) {
            task.cpus = Double(spec.resources.cpuMillis) / 1_000
        }
        return task
    }

    private func brief(of status: TaskStatus, wait: WaitReason.Kind?) -> TaskBrief {
        let state = RunState(status.state.rawValue)
        var task = brief(of: status.id, status.spec, state: state, wait: wait)
        (task.submitted, task.started) = (status.submitted, status.started)
        task.ended = status.state.isTerminal ? status.ended : nil
        task.node = status.nodeName ?? status.node.map { "\($0)" }
        (task.exitCode, task.outOfMemory) = (status.exit?.code, status.exit?.wasOutOfMemory == true)
        (task.attempt, task.usage) = (status.attempt, status.usage.map(UsageView.init))
        if caller.maySeeDetails(of: status.spec.submitter) {
            task.causes = TaskCause.all(in: status.reason, exitCode: task.exitCode) ?? []
        }
        return task
    }
}
