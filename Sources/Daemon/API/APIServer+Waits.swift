import Cluster
import ControlAPI
import Hummingbird
import HummingbirdCore
import Model

/// The routes that say why work waits.
extension APIServer {
    /// A task's place in the queue takes a scan of the table, so this reads a copy of the node.
    func why(_ request: Request, _ fragment: String) async throws -> Response {
        let subject = try await subject(fragment)
        // A stale answer is shared among callers.
        let caller = request.uri.queryParameters.has("stale") ? nil : self.caller
        return try await scanningCopyOfNode(for: request) { node, now in
            let task = subject.waiter(in: node)
            let waiting = WaitView(of: task, in: node, at: now, for: caller)
            return node.why(task, at: now).map {
                WhyView(node: $0.name, reason: $0.reason, ahead: $0.ahead, waiting: waiting)
            }
        }
    }

    /// Adds to the view of one task why it waits.
    func addingWait(to view: TaskView, of subject: TaskSubject) async throws -> TaskView {
        guard !view.isTerminal || view.unconfirmed else { return view }
        var view = view
        view.waiting = try await driver.read { [caller] node in
            WaitView(of: subject.waiter(in: node), in: node, at: NodeDriver.now, for: caller)
        }
        return view
    }

    /// The wait of a task that was just submitted, if it may last until an operator acts.
    func announcedWait(of task: TaskID) async throws -> WaitView? {
        try await driver.read { node in
            let report = WaitReport(node, at: NodeDriver.now)
            // A schedule is no task, and has no wait of its own.
            let wait = report.wait(of: task) ?? report.obstacleEverywhere(to: task)
            let kinds: [WaitReason.Kind] = [
                .noQuorum, .recovery, .noEligibleNode, .unknownEligibility, .drained,
            ]
            return wait.flatMap { kinds.contains($0.kind) ? WaitView($0) : nil }
        }
    }

    func recoverLock() async throws -> Response {
        _ = try await ask(.recoverLock)
        let view = try await driver.read { node in
            let now = NodeDriver.now
            return RecoveryView(
                generation: node.lockCommitted.generation,
                secondsLeft: WaitReport(node, at: now).lockWait?.timeLeft?.secondsRoundedUp,
                deadNodes: node.nodes(at: now).filter { $0.state == .dead }.map(\.name).sorted())
        }
        return try json(view, status: .accepted)
    }
}

extension TaskSubject {
    /// The record that does the waiting: a member's chunk while that has a row, and else its array.
    fileprivate func waiter(in node: Node) -> TaskID {
        switch self {
        case .task(let id), .array(let id): return id
        case .member(let member):
            let chunk = node.chunk(member.chunk)?.id
            return chunk.flatMap { node.spec(of: $0) == nil ? nil : $0 } ?? member.chunk.array
        }
    }
}

extension WaitView {
    /// What the API shows of a wait.
    init(_ wait: WaitReason) {
        self.init(
            kind: wait.kind.rawValue, reason: wait.reason, remedy: wait.remedy,
            secondsLeft: wait.timeLeft?.secondsRoundedUp)
    }
}
