import Cluster
import ControlAPI
import Hummingbird
import Model

/// The ranks that a request selects with `rank`; all by default.
struct RankChoice: Sendable {
    let task: TaskID
    private let spec: RankSpec
    private let named: Int?
    private let driver: NodeDriver

    /// How long to wait for this node to learn of a rank's start or end.
    private static let newsWaitMax: Duration = .seconds(2)

    /// Parses a request; `nil` if the task has no ranks and no `rank` is given.
    init?(_ context: APIContext, of subject: TaskSubject, _ driver: NodeDriver) async throws {
        named = try context.query.number("rank", in: 0...RankSpec.counts.upperBound - 1)
        guard case .task(let id) = subject,
            let spec = try await driver.read({ $0.spec(of: id)?.ranks })
        else {
            guard named != nil else { return nil }
            throw Refusal(
                .notFound, "task \(context.id) has no ranks, since it was run without --nodes")
        }
        if let named, named >= spec.count {
            throw Refusal(.notFound, "task \(id) has no rank \(named); use 0 to \(spec.count - 1)")
        }
        (task, self.spec, self.driver) = (id, spec, driver)
        context.audit.note([("rank", named.map { "\($0)" })])
    }

    var numbers: Range<Int> { named.map { $0..<$0 + 1 } ?? 0..<spec.count }

    /// The task ID of the selected rank's container; rank 0's by default.
    func container(for use: TaskSubject.ContainerUse) async throws -> TaskID {
        guard let named, named > 0 else { return task }
        guard use != .attach else { throw Refusal(.noInput, "only rank 0 takes input") }
        let status = try await started()
        let rank = status.ranks[named]
        // An ended rank can still be snapshotted if its node failed to store its files.
        if rank.state == .running || use == .snapshot && rank.outputs.failure != nil {
            return rank.id
        }
        let mayRunLater = !status.state.isTerminal && rank.state != .complete
        throw Refusal(
            use == .forward && mayRunLater ? .unavailable : .conflict,
            "rank \(named) of task \(task) is not running (\(rank.state.rawValue))")
    }

    /// Signals the running ranks; if a launcher such as `mpirun` forwards signals, only rank 0 by
    /// default.
    func signal(_ number: Int32, audit: AuditEntry) async throws {
        let status = try await started()
        let targets = status.ranks[spec.hasLauncher && named == nil ? 0..<1 : numbers]
            .filter(\.isLive)
        guard status.state == .running, !targets.isEmpty else {
            let subject = named.map { "rank \($0) of task" } ?? "task"
            let state = named.map { status.ranks[$0].state.rawValue } ?? status.state.rawValue
            throw Refusal(.conflict, "\(subject) \(task) is not running (\(state))")
        }
        // Signal all ranks at once: as soon as one dies, the cluster stops the others.
        let misses = try await withThrowingTaskGroup(of: Refusal?.self) { group in
            for rank in targets { group.addTask { try await send(number, to: rank, audit) } }
            var misses: [Refusal] = []
            for try await case let miss? in group { misses.append(miss) }
            return misses
        }
        guard let first = misses.first else { return }
        guard misses.count < targets.count else { throw first }
        throw Refusal(
            .conflict,
            "the signal reached only \(targets.count - misses.count) of \(targets.count) ranks: "
                + first.message)
    }

    /// Signals one rank; returns the failure, unless the rank has ended meanwhile.
    private func send(_ signal: Int32, to rank: RankStatus, _ audit: AuditEntry) async throws
        -> Refusal?
    {
        do {
            try await driver.ask(.signal(rank.id, signal), audit: audit)
            return nil
        } catch let refusal as Refusal where refusal.code != .invalid {
            let status = try await driver.task(task, waitAtMost: Self.newsWaitMax) {
                !$0.ranks[rank.number].isLive
            }
            return status?.ranks[rank.number].isLive == true ? refusal : nil
        }
    }

    /// The task's status, after briefly waiting for any ranks that are still starting.
    private func started() async throws -> TaskStatus {
        let status = try await driver.task(task, waitAtMost: Self.newsWaitMax) {
            ![.ready, .running].contains($0.ranks[0].state)
                || !$0.ranks.contains { [.waiting, .claimed, .ready].contains($0.state) }
        }
        guard let status else { throw Refusal.removed(task) }
        return status
    }
}

extension RankStatus {
    /// Whether the rank's program may be running.
    fileprivate var isLive: Bool {
        [.waiting, .claimed, .ready, .running].contains(state) && attempt?.ended == nil
    }
}
