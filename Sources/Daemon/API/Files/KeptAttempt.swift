import Cluster
import ControlAPI
import Model

/// The ended attempt whose kept folder a snapshot request reads.
struct KeptAttempt {
    let container: ContainerID
    let node: NodeID

    /// Finds attempt `number`; without a number, the last attempt, provided that it failed to store
    /// its files.
    ///
    /// The result is `nil` if the request is about a running container.
    init?(_ context: APIContext, number: Int?, _ finder: TaskFinder, _ driver: NodeDriver)
        async throws
    {
        let subject = try await finder.subject(of: context)
        let status: TaskStatus?
        switch subject {
        case .task(let id): status = try await driver.read { $0.task(id) }
        case .member(let member): status = try await driver.chunk(member.chunk)
        case .array: return nil
        }
        guard let status, number != nil || status.state.isTerminal else { return nil }
        var (id, found) = (
            status.id,
            status.attempts.last { $0.started != nil && $0.number == number ?? $0.number }
        )
        if let rank = try await RankChoice(context, of: subject, driver)?.numbers.first, rank > 0,
            let token = found?.token
        {
            let ranks = try await driver.read { $0.ranks(of: status.id, attempt: token) }
            (id, found) =
                ranks.indices.contains(rank) ? (ranks[rank].id, ranks[rank].attempt) : (id, nil)
        }
        guard let found, found.phase.isTerminal, number != nil || found.outputs.failure != nil
        else {
            guard let number else { return nil }
            throw Refusal(
                .notFound, "task \(context.id) has no attempt \(number) that has run and ended")
        }
        (container, node) = (ContainerID(task: id, token: found.token), found.node)
    }
}

extension KeptFilesView {
    /// The API view of an attempt's kept folder; `nil` if the folder is absent or has no files.
    init?(of attempt: AttemptStatus?) {
        guard let attempt, let folder = attempt.folder, folder.entry.entryCount > 0 else {
            return nil
        }
        self.init(
            name: folder.name.description, attempt: attempt.number,
            node: attempt.nodeName ?? "\(attempt.node)", state: "\(folder.entry.state)",
            sizeBytes: folder.entry.sizeBytes, entries: folder.entry.entryCount)
    }
}

extension OutputsView {
    /// The view of `outputs`, plus any result folder that an attempt left on its node.
    init?(_ outputs: AttemptOutputs, orFolderOf attempts: [AttemptStatus]) {
        self = OutputsView(outputs) ?? OutputsView()
        kept = KeptFilesView(of: attempts.last { $0.folder?.isResult == true })
        guard self != OutputsView() else { return nil }
    }
}
