import ArgumentParser
import ControlAPI
import Model
import NIOHTTP1

extension Connection {
    /// The task that a person means by an ID, a part of one, or a name.
    ///
    /// An ID wins over a name. Of several tasks with the name it is the newest, and a note on standard
    /// error says so. For the role `user`, its own tasks come before those of others.
    func findTask(_ idOrName: String) async throws -> TaskView {
        var failure = ServerError(
            status: 404, code: "not_found",
            message: "there is no task with the name or ID \(idOrName); see: client list --all")
        if idOrName.isEmpty || (try? Connection.task(idOrName)) != nil {
            do {
                return try await ask(.GET, try Connection.task(idOrName), as: TaskView.self)
            } catch let error as ServerError where ["not_found", "conflict"].contains(error.code) {
                // A name such as "cafe" or "42" looks like a part of an ID.
                failure = error
            }
        }
        let (filter, newest) = (TaskFilter(names: [idOrName]), TaskWindow(limit: 1))
        var named = try await tasks(filter, window: newest) { $0.id }
        if named.omittedCount > 0,
            let access = try? await ask(.GET, APIPaths.access, as: AccessView.self),
            access.role == .user
        {
            let own = try await tasks(filter, submitter: access.name, window: newest) { $0.id }
            if !own.items.isEmpty { named = own }
        }
        guard let id = named.items.first else { throw failure }
        if named.omittedCount > 0 {
            Output.error(
                "client: \(named.omittedCount + 1) tasks are named \(idOrName); using the newest, "
                    + id)
        }
        return try await ask(.GET, try Connection.task(id), as: TaskView.self)
    }

    /// What `keep` makes of each matching task within a window, and how many are outside it.
    func tasks<Item>(
        in states: [TaskState] = [], _ filter: TaskFilter, submitter: String? = nil,
        window: TaskWindow,
        keeping keep: (TaskView) -> Item
    ) async throws -> (items: [Item], omittedCount: Int) {
        var items: [Item] = []
        let omittedCount = try await forEachTask(
            in: states, filter, submitter: submitter, window: window
        ) {
            items.append(keep($0))
        }
        return (items, omittedCount)
    }
}

extension ArgumentHelp {
    /// The help of an argument that `Connection.findTask` resolves.
    static var taskIDOrName: ArgumentHelp {
        "Task ID, a unique prefix or suffix, or a name (its newest task)."
    }

    /// The same for a command that also works on one member of an array.
    static var taskOrMember: ArgumentHelp {
        "Task ID, a unique prefix or suffix, or a name (its newest task). ID_17 is member 17 of an array."
    }

    /// The help of `--ack`.
    static var ack: ArgumentHelp {
        ArgumentHelp(
            "Number of nodes that must store the task on disk before the submission succeeds: "
                + "1 or more, or majority (default: 2).", valueName: "count")
    }
}
