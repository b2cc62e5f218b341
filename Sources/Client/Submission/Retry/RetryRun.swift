package import APIClient
import Console
package import ControlAPI
import Model
import Workspace

/// Submits a retry and, if asked to, those of the tasks that ended because its task did.
package struct RetryRun {
    private let connection: Connection
    /// How many nodes must store each retry, and the named task's checkpoint to resume from.
    package var ack, from: String?
    /// The flags `--fresh` and `--with-dependents`.
    package var (isFresh, takesDependents) = (false, false)
    /// The options that replace the named task's own.
    package var changes: RetryChanges?
    /// With `--current`, finds the files of a task; `nil` for one that has none.
    package var current: ((TaskView) async throws -> CurrentFiles?)?
    /// The retries of this run, by the IDs of their tasks.
    private var retries: [String: String] = [:]

    /// How long a canceled task may take to end after its grace period, and its dependents after it.
    ///
    /// If the first node in line is away, another closes the dependents within two minutes.
    private static let endingMax: Duration = .seconds(180)
    private static let pollSecondsMax = 10
    private static let pollPause: Duration = .milliseconds(200)

    package init(_ connection: Connection) { self.connection = connection }

    /// Submits the retries and prints their IDs, the named task's first.
    ///
    /// - Returns: The ID of the named task's retry, and whether every dependent has one too.
    package mutating func run(_ named: TaskView) async throws -> (id: String, isComplete: Bool) {
        var task = named
        if let member = task.member, takesDependents {
            throw ClientFailure(
                "retry --with-dependents: tasks depend on a whole array; name that: \(member.array)"
            )
        }
        if task.cancelRequested, task.member == nil, from == nil || takesDependents {
            let grace = Duration.seconds(task.spec?.graceSeconds ?? 0)
            if !task.isTerminal || task.unconfirmed {
                Output.notice("waiting for task \(task.id) to stop")
            }
            task = try await end(of: task, until: .now + grace + Self.endingMax)
        }
        // The node would refuse these too, but only after an upload or a search.
        if current != nil, from == nil, !task.isTerminal, task.member == nil,
            let failed = task.array?.failedIndices?.prefix(while: \.isNumber), !failed.isEmpty
        {
            let id = ShortID.of(task.id)
            throw ClientFailure(
                "array \(id) still runs. One member can run again now, apart from the sweep, as in "
                    + "'client retry --current \(id)_\(failed)'. To keep one sweep, run: client wait "
                    + "\(id); client retry --current \(id)")
        }
        if takesDependents || current != nil && from == nil, !task.isTerminal {
            throw ClientFailure(
                "task \(task.id) has not ended; wait for it with: client wait \(task.id), or cancel "
                    + "it first")
        }
        let dependents = takesDependents ? try await endedDependents(of: task) : []
        let id = try await submit(task, isNamed: true)
        var lacking: Set<String> = []
        for dependent in dependents {
            do {
                if let parent = dependent.dependencies?.first(where: { lacking.contains($0.task) })
                {
                    throw ClientFailure("it needs task \(parent.task)")
                }
                try await reporting {
                    _ = try await submit(connection.task(dependent.id), isNamed: false)
                }
            } catch let failure as ClientFailure {
                lacking.insert(dependent.id)
                Output.notice("\(dependent.label) does not run again: \(failure.message)")
            }
        }
        return (id, lacking.isEmpty)
    }

    private mutating func submit(_ task: TaskView, isNamed: Bool) async throws -> String {
        let id = TaskID.new()
        let dropsCheckpoints = isNamed && isFresh && task.spec?.checkpoint != nil
        var request = RetryRequest(
            id: id, ack: ack, fresh: dropsCheckpoints ? true : nil, from: isNamed ? from : nil)
        request.changes = isNamed ? changes : nil
        let (parents, remarks) = try await newParents(of: task)
        request.parents = parents.isEmpty ? nil : parents
        var files = try await files(of: task, isNamed: isNamed)
        request.current = try await files?.send(
            for: id, ack: ack, isFresh: dropsCheckpoints, BlobAPI(connection))
        let reply = try await connection.retry(task.id, request)
        retries[task.id] = reply.task.id
        RetryRecords().add(reply.task.id, of: task, hasOwnFiles: request.current?.view.files != nil)
        let notices = (files?.notices ?? []) + remarks + [reply.notice].compactMap { $0 }
        if isNamed {
            notices.forEach(Output.notice)
        } else {
            let start = "\(task.label) runs again as \(reply.task.id)"
            Output.notice(([start] + notices).joined(separator: "; "))
        }
        Output.line(ShortID.shown(reply.task.id))
        return reply.task.id
    }

    private func files(of task: TaskView, isNamed: Bool) async throws -> CurrentFiles? {
        guard let current else { return nil }
        var whole = task
        if let member = task.member { whole = try await connection.task(member.array) }
        let files = try await current(whole)
        guard files != nil || !isNamed else {
            throw CurrentFiles.refusal("no files were sent with task \(whole.id)")
        }
        return files
    }

    /// The retries that take the place of a task's parents: those of this run, and for any other
    /// parent that has ended in the wrong way, this machine's latest, unless that has failed too.
    private func newParents(of task: TaskView) async throws -> (
        ids: [String: String], notices: [String]
    ) {
        var (ids, notices) = ([String: String](), [String]())
        for parent in task.dependencies ?? [] where ids[parent.task] == nil {
            ids[parent.task] = retries[parent.task]
            guard ids[parent.task] == nil, parent.state.map(RunState.finished.contains) == true,
                parent.isByMember ? parent.state != .complete : !parent.met && task.started == nil,
                let retry = RetryRecords().latestRetry(of: parent.task),
                let state = try await connection.task(ifKept: retry)?.state,
                state == .complete || RunState.open.contains(state)
            else { continue }
            ids[parent.task] = retry
            notices.append("it waits for task \(retry), your retry of task \(parent.task)")
        }
        return (ids, notices)
    }

    /// Finds the owner's tasks that `task` has made impossible, parents first, and waits until the
    /// cluster has canceled them; it names the other direct dependents of any of these.
    private func endedDependents(of task: TaskView) async throws -> [TaskView] {
        var (ends, found) = ([task.id: task], [TaskView]())
        let all = try await connection.dependents(of: task.id)
        let deadline = ContinuousClock.now + Self.endingMax
        for dependent in all {
            let links = (dependent.dependencies ?? []).filter { ends[$0.task] != nil }
            guard let parent = links.first?.task else { continue }
            let isStopped = links.contains { $0.stops(dependent, afterEndOf: ends[$0.task]) }
            var cause: String?
            if dependent.cancelRequested {
                cause = "was canceled by request"
            } else if dependent.submitter != task.submitter {
                cause = "belongs to \(dependent.submitter ?? "another user")"
            } else if !isStopped, !dependent.isTerminal, links.contains(where: \.isByMember) {
                cause =
                    "still runs some members; when it has ended, run: client retry --with-dependents \(dependent.id)"
            } else if !isStopped {
                cause = "was not canceled by the end of task \(parent)"
            }
            if let cause {
                Output.notice("left out \(dependent.label), which \(cause)")
                continue
            }
            ends[dependent.id] = try await end(of: dependent, until: deadline)
            found.append(dependent)
        }
        if found.isEmpty { Output.notice("task \(task.id) has no dependents to run again") }
        return found
    }

    /// Waits until a task's end is final.
    private func end(of task: TaskView, until deadline: ContinuousClock.Instant) async throws
        -> TaskView
    {
        var task = task
        while !task.isTerminal || task.unconfirmed {
            guard ContinuousClock.now < deadline else {
                throw ClientFailure(
                    "task \(task.id) has not ended in time, so nothing was submitted; see: client "
                        + "status \(task.id); then repeat this command")
            }
            if task.isTerminal { try await Task.sleep(for: Self.pollPause) }
            task = try await connection.task(
                task.id, waiting: Self.pollSecondsMax,
                timeout: Connection.answerWait + .seconds(Self.pollSecondsMax))
        }
        return task
    }
}

extension DependencyStatusView {
    fileprivate var isByMember: Bool { condition == Dependency.Condition.member.name }

    /// Whether the parent's end has kept `dependent` or some of its members from running, or will
    /// keep all of it.
    fileprivate func stops(_ dependent: TaskView, afterEndOf parent: TaskView?) -> Bool {
        guard let parent, dependent.state != .complete else { return false }
        if condition == Dependency.Condition.failure.name { return parent.state == .canceled }
        guard parent.state != .complete else { return false }
        // Members whose counterparts are complete still run, and may take long.
        return isByMember
            ? dependent.isTerminal || parent.array?.counts[.complete] == 0
            : condition == Dependency.Condition.success.name
    }
}

extension TaskView {
    fileprivate var label: String { "task \(id)" + (name.map { " (\($0))" } ?? "") }
}
