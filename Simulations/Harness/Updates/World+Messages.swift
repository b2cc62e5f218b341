import Cluster
import Model
import NodeInspection

/// A simulated chat service, and the submitters who get messages from it.
struct MessageWorkload {
    var random: SeededGenerator
    var isOn = false
    /// The machine that cannot reach the service.
    var offline: Int?
    /// The tasks whose ends the service has been told of.
    var told: Set<TaskID> = []
    /// For each ended task, whether its end is due a message.
    var isDue: [TaskID: Bool] = [:]
    /// For each task, the marks under which it was told of a lost node, and when first in a calm.
    var losses: [TaskID: [UInt64: Int64?]] = [:]
    /// The tasks that were told to start over because they ask for `requeue`.
    var requeued: Set<TaskID> = []

    /// The submitters who have a destination.
    static let recipients = ["ana", "ben"]

    /// Seeds a separate generator, so that messages do not affect the run's other draws.
    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x6D65_7373_6167_6573)
    }

    /// Has most tasks ask for a message at their end; the others get the usual ones, or none.
    mutating func equip(_ spec: inout TaskSpec) {
        guard isOn else { return }
        spec.notify =
            [.end, .end, [.start, .end, .requeue, .time50], nil, []][random.index(below: 5)]
    }
}

/// The invariants of messages: each end that asks for one is told, and no other.
extension World {
    /// How long the last messages may take after the cluster has settled, in nanoseconds.
    static let messageWaitMax: Int64 = 1_500_000_000_000

    /// Decides whether the run has messages, and sets the destinations before any fault.
    func planMessages() {
        messages.isOn = messages.random.happens(scenario.messageChance)
        guard messages.isOn else { return }
        if machines.count > 2 {
            messages.offline = messages.random.index(below: 2 * machines.count)
        }
        for name in MessageWorkload.recipients {
            let destination = Destination(url: "https://chat.invalid/\(name)", format: .ntfy)
            ask(machines[0], .setDestination(Recipient(name: name), destination), for: .destination)
        }
        run(until: now + 1_000_000_000)
    }

    /// Answers a node's message; during the faults some fail, and some arrive but get no answer.
    func post(_ id: PostID, _ text: String, from machine: Machine) {
        let isOffline = machine.index == messages.offline
        let draw = isSafetyPhase ? messages.random.index(below: 8) : 7
        var failure = isOffline || draw < 2 ? PostFailure(status: 503, "unavailable") : nil
        if failure == nil {
            count(.delivered)
            for task in machine.node?.ends(toldBy: id) ?? [] { told(task, by: machine) }
            for loss in machine.node?.losses(toldBy: id) ?? [] {
                if loss.isRequeue {
                    messages.requeued.insert(loss.task)
                } else {
                    toldLoss(of: loss.task, mark: loss.mark, by: machine)
                }
            }
            if draw == 2 { failure = PostFailure("timed out") }
        }
        if failure != nil { count(.undelivered) }
        if text.utf8.count > 1_900 {
            checker.fail("\(machine.name) sent a message that is too long", at: now)
        }
        let delay = messages.random.duration(upTo: .seconds(draw == 2 ? 10 : 1)).nanoseconds
        queue.insert(
            .tell(machine.index, instance: machine.instance, .posted(id, failure)), at: now + delay)
    }

    private func told(_ task: TaskID, by machine: Machine) {
        if !messages.told.insert(task).inserted { count(.repeated) }
        guard let job = clients.number(of: task).map({ clients.jobs[$0] }) else { return }
        if job.spec.notify == [] || !MessageWorkload.recipients.contains(job.spec.submitter ?? "") {
            checker.fail(
                "\(machine.name) sent a message about \(task), which asks for none", at: now)
        }
    }

    /// Records whether a task's end is due a message, by each close time that a node has shown.
    func noteEnd(of task: TaskID, on machine: Machine) {
        guard messages.isOn, messages.isDue[task] != false, let number = clients.number(of: task),
            let record = machine.node?.record(of: task), let outcome = record.outcome,
            let closed = record.closed
        else { return }
        let spec = clients.jobs[number].spec
        let recipient = Recipient(name: spec.submitter ?? "")
        guard let since = machine.node?.ask({ $0.destination(of: recipient) })?.since else {
            return
        }
        let isAsked = spec.notify.map { $0.contains(.end) } ?? (outcome.kind != .complete)
        // By a clock that is behind, a task may end before its submitter has set a destination.
        messages.isDue[task] =
            isAsked && outcome.kind != .canceled
            && max(closed, record.submitted) > since + .seconds(5)
    }

    /// Runs until each end that is due a message has had one.
    func auditMessages() {
        guard messages.isOn else { return }
        let end = now + Self.messageWaitMax
        var untold: Job? {
            clients.jobs.first {
                messages.isDue[$0.id] == true && !messages.told.contains($0.id) && !isExcused($0)
            }
        }
        while checker.violation == nil, now < end, untold != nil { run(until: now + 1_000_000_000) }
        guard let job = untold else { return }
        checker.fail(
            "no message has told \(job.spec.submitter ?? "") of the end of task \(job.id)", at: now)
    }
}
