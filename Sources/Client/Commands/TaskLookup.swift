import ArgumentParser
import ControlAPI
import Model
import NIOHTTP1

extension Connection {
    /// The task that a person means by an ID, a part of one, or a name.
    ///
    /// An ID wins over a name. Of several tasks with the name it is the newest, and a note on standard
    /// error says so. For the role `user`, its own tasks come before those of others. With
    /// `orScript`, the word may also be the script of an unfinished task.
    func findTask(_ idOrName: String, orScript: Bool = false) async throws -> TaskView {
        var failure = Connection.noTask(idOrName)
        if idOrName.isEmpty || (try? Connection.task(idOrName)) != nil {
            do {
                return try await ask(.GET, try Connection.task(idOrName), as: TaskView.self)
            } catch let error as ServerError where ["not_found", "conflict"].contains(error.code) {
                // A name such as "cafe" or "42" looks like a part of an ID.
                failure = error
            }
        }
        guard let named = try await newestTask(named: idOrName) else {
            guard let (id, script) = await task(running: idOrName) else { throw failure }
            guard orScript else {
                throw ServerError(
                    status: 404, code: "not_found",
                    message: "there is no task with the name or ID \(idOrName); task \(id) runs "
                        + "\(script); to name a task, use: client run --name \(idOrName)")
            }
            Output.error(
                "client: no task is named \(idOrName); showing \(id), which runs \(script)")
            return try await ask(.GET, try Connection.task(id), as: TaskView.self)
        }
        named.announce()
        return try await ask(.GET, try Connection.task(named.id), as: TaskView.self)
    }

    /// The API path of the task that a command is about to stop, signal or enter.
    ///
    /// It is the task of `findTask`. But if the word also names another task that has not finished, it
    /// is refused.
    func pathOfOnlyTask(_ idOrName: String) async throws -> String {
        guard !idOrName.isEmpty, TaskID(idOrName) == nil else {
            return try Connection.task(idOrName)
        }
        let path = try? Connection.task(idOrName)
        guard let named = try await newestTask(named: idOrName) else {
            guard let path else { throw Connection.noTask(idOrName) }
            return path
        }
        var byID: String?
        do {
            if let path { byID = try await ask(.GET, path, as: TaskView.self).id }
        } catch let error as ServerError where ["not_found", "conflict"].contains(error.code) {
            // It only looks like a part of an ID.
        }
        let id = byID ?? named.id
        let open = try await tasks(
            in: TaskState.open, TaskFilter(names: [idOrName]), submitter: named.submitter,
            window: TaskWindow(limit: Connection.candidatesShownMax)
        ) { $0.id }
        guard open.items.allSatisfy({ $0 == id }) else {
            let ids = (open.items.contains(id) ? [] : [id]) + open.items
            let word = RunLine.quoted(idOrName)
            throw ServerError(
                status: 409, code: "conflict",
                message: "\(word) is ambiguous: it matches \(ids.joined(separator: ", "))"
                    + (open.omittedCount > 0 ? " and \(open.omittedCount) more" : "")
                    + "; give an ID; see: client list --name \(word)")
        }
        if byID == nil { named.announce() }
        return try Connection.task(id)
    }

    /// How many unfinished tasks the refusal of an ambiguous name lists.
    private static let candidatesShownMax = 5

    /// How many unfinished tasks are searched for a script that an unknown name may stand for.
    private static let suggestionScanMax = 200

    /// The newest of the tasks with a name.
    private struct NamedTask {
        let name: String
        let id: String
        let olderCount: Int
        /// Whose tasks were looked at; `nil` for everyone's.
        var submitter: String?

        func announce() {
            guard olderCount > 0 else { return }
            Output.error(
                "client: \(olderCount + 1) tasks are named \(name); using the newest, \(id)")
        }
    }

    private func newestTask(named name: String) async throws -> NamedTask? {
        func newest(of submitter: String?) async throws -> NamedTask? {
            let found = try await tasks(
                TaskFilter(names: [name]), submitter: submitter, window: TaskWindow(limit: 1)
            ) { $0.id }
            return found.items.first.map {
                NamedTask(name: name, id: $0, olderCount: found.omittedCount, submitter: submitter)
            }
        }
        guard let named = try await newest(of: nil) else { return nil }
        guard named.olderCount > 0,
            let access = try? await ask(.GET, APIPaths.access, as: AccessView.self),
            access.role == .user
        else { return named }
        return try await newest(of: access.name) ?? named
    }

    /// People call a task after its script, as `train` for `python train.py`.
    private func task(running word: String) async -> (id: String, script: String)? {
        guard (try? Connection.task(word)) == nil else { return nil }
        let open = try? await tasks(
            in: TaskState.open, TaskFilter(), window: TaskWindow(limit: Self.suggestionScanMax)
        ) { task in
            let script = task.command.first {
                $0.split(separator: "/").last?.hasPrefix("\(word).") == true
            }
            return script.map { (id: task.id, script: $0) }
        }
        return open?.items.compactMap { $0 }.last.map { ($0.id, RunLine.quoted($0.script)) }
    }

    private static func noTask(_ idOrName: String) -> ServerError {
        ServerError(
            status: 404, code: "not_found",
            message: "there is no task with the name or ID \(idOrName); see: client list --all")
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

    /// The same for any number of tasks.
    static var tasks: ArgumentHelp {
        ArgumentHelp("Task IDs, unique prefixes or suffixes, or names.", valueName: "id")
    }

    /// The help of `--ack`.
    static var ack: ArgumentHelp {
        ArgumentHelp(
            "Number of nodes that must store the task on disk before the submission succeeds: "
                + "1 or more, or majority (default: 2).", valueName: "count")
    }
}
