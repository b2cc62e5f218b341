import Cluster
import ControlAPI
import Hummingbird
import Model

/// Serves changes to tasks that have not ended, and reports what has come of them.
struct UpdateController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    /// How long a reply waits for the task's nodes to confirm.
    private static let confirmationWait: Duration = .seconds(10)
    /// How long a reply waits for news of a claim that a peer made before it heard of the update.
    private static let raceWait: Duration = .milliseconds(400)
    private static let pollInterval: Duration = .milliseconds(50)

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    func update(_ context: APIContext) async throws -> Response {
        let request: UpdateRequest = try await context.decode()
        let (id, caller) = (try await task(of: context), context.caller)
        var checked = try request.update(by: caller.name)
        checked.takesKeptRoom = caller.runsQueue
        let update = checked
        let (former, hasPeers) = try await driver.read {
            ($0.spec(of: id)?.priority ?? 0, $0.memberNames.count > 1)
        }
        // Anyone may lower a priority that an admin has raised.
        if let priority = update.priority, priority > former {
            try caller.authorize(priority: priority)
        }
        try await driver.ask(.update(id, update), audit: context.audit)
        let end = NodeDriver.now + Self.confirmationWait
        if hasPeers, update.isHeld == true || update.timeLimit != nil {
            try await Task.sleep(for: Self.raceWait)
        }
        while true {
            let (task, effects) = try await driver.read {
                ($0.task(id), $0.updateReport(of: id, at: NodeDriver.now)?.effects(of: update))
            }
            guard let task, let effects else { throw Refusal.noTask(context.id) }
            guard effects.contains(where: { $0.state == .open }), NodeDriver.now < end else {
                let views = effects.map {
                    UpdateReply.Effect(
                        option: $0.setting.option, inEffect: $0.state == .inEffect,
                        message: $0.message)
                }
                return try .json(
                    UpdateReply(task: TaskView(whole: task).shown(to: caller), effects: views))
            }
            try await Task.sleep(for: Self.pollInterval)
        }
    }

    private func task(of context: APIContext) async throws -> TaskID {
        switch try await finder.subject(of: context) {
        case .task(let id), .array(let id): return id
        case .member(let member):
            throw Refusal(
                .invalid,
                "the members of an array share their settings; update the array "
                    + member.chunk.array.shortText)
        }
    }
}

extension TaskUpdates.Setting {
    /// The setting's name in the API.
    fileprivate var option: String {
        switch self {
        case .timeLimit: "timeout"
        case .priority: "priority"
        case .first: "first"
        case .hold: "hold"
        case .parallelMax: "max_parallel"
        case .cancel: "cancel"
        }
    }
}

extension ChangeView {
    init(_ change: TaskChange) {
        self.init(
            option: change.setting.option, text: change.text, by: change.author,
            time: Quantities.text(change.time))
    }
}
