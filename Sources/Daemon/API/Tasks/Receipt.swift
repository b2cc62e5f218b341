import Cluster
import ControlAPI
import Hummingbird
import Model
import Runner

/// Warnings for a submission, such as too few copies or no quorum.
struct Receipt: Sendable {
    /// Why the task waits, if an operator may have to act.
    let wait: WaitView?
    private(set) var notices: [String] = []

    private static let lastingWaits: [WaitReason.Kind] = [
        .noQuorum, .recovery, .noEligibleNode, .unknownEligibility, .drained, .userLimitTooLow,
    ]

    init(for task: TaskID, copies: Int, ack: String?, on node: Node) {
        let report = node.waits(at: NodeDriver.now)
        // A schedule has no wait reason, so report what would block its runs on every node.
        let reason = report.wait(of: task) ?? report.obstacleEverywhere(to: task)
        wait = reason.flatMap { Self.lastingWaits.contains($0.kind) ? WaitView($0) : nil }
        let members = node.nodes(at: NodeDriver.now).count { $0.state != .left }
        let wanted =
            ack == "majority" ? members / 2 + 1 : ack.flatMap { Int($0) } ?? min(2, members)
        if copies < wanted {
            notices.append("only \(copies) of \(wanted) disks hold the task so far")
        }
        if let spec = node.spec(of: task), spec.notify?.subtracting(.attached).isEmpty == false,
            node.destination(of: Recipient(name: spec.submitter ?? "")) == nil
        {
            notices.append("no message is sent until you say where to: client notify set URL")
        }
        if let spec = node.spec(of: task),
            let text = Self.detour(of: spec, node.architectures) ?? Self.misfit(ofRetry: spec)
        {
            notices.append(text)
        }
        if let text = wait?.text { notices.append(text) }
    }

    /// Says that a task leaves its submitter's architecture only because those nodes do not fit.
    private static func detour(of spec: TaskSpec, _ offered: [Architecture]) -> String? {
        let own = spec.localArchitecture ?? .amd64
        guard offered.count > 1, let chosen = spec.requiredArchitecture, chosen != "\(own)",
            spec.askedArchitecture == nil, spec.programArchitecture?.architecture == nil,
            spec.software?.architecture == nil, spec.rootfs.imageName == nil,
            spec.dependencies.allSatisfy({ $0.upload == nil })
        else { return nil }
        return "the task runs on \(chosen), since the \(own) nodes cannot run it"
    }

    /// Says that a retry leaves the architecture of its programs; for a new task, the client does.
    private static func misfit(ofRetry spec: TaskSpec) -> String? {
        guard !spec.replaced.isEmpty || !spec.retried.isEmpty,
            let built = spec.programArchitecture?.architecture,
            let chosen = spec.requiredArchitecture, chosen != "\(built)"
        else { return nil }
        return "the task's files hold programs for \(built), and it runs on \(chosen)"
    }

    /// Responds with the accepted task, `notices`, and then the receipt's warnings.
    static func response(
        to reply: NodeReply, ack: String?, notices: [String] = [], _ caller: Caller,
        _ driver: NodeDriver
    ) async throws -> Response {
        guard case .submitted(let task, let copies) = reply,
            let status = try await driver.read({ $0.task(task) })
        else { throw Refusal(.unavailable, "the submission was not confirmed; try again") }
        // Recheck: another user's task with this ID may have arrived during the request.
        try caller.checkRepeat(of: task, status.spec)
        var view = TaskView(status)
        let receipt = try await driver.read { Receipt(for: task, copies: copies, ack: ack, on: $0) }
        view.waiting = receipt.wait
        var parts = notices + receipt.notices
        if status.spec.account?.otherGroups.count == UnixAccount.otherGroupsMax {
            parts.append("the task has only your lowest \(UnixAccount.otherGroupsMax) other groups")
        }
        return try .json(
            SubmitReply(
                task: view, copies: copies,
                notice: parts.isEmpty ? nil : parts.joined(separator: "; ")),
            status: .created)
    }
}

extension AckLevel {
    /// Reads the `ack` of a request; without one, two disks must hold the change.
    init(requested text: String?) throws {
        self = try Quantities.ack(text ?? "2").map { .copies($0) } ?? .majority
    }
}
